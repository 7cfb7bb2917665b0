"""Tests with Go's testing and franz-go: the main job, the clock, three nodes, and the log of a server under a failed test."""

import os
import re

from lib.case import ROOT, case, main, run
from project import LOGGED, MISSING, Project

TEST = """
    package shop

    import (
        "context"
        "net/http"
        "strings"
        "testing"
        "time"

        "github.com/twmb/franz-go/pkg/kerr"
        "github.com/twmb/franz-go/pkg/kgo"
        "github.com/twmb/franz-go/pkg/kmsg"
        "ottla/ottlatest"
    )

    const hour = "3600000"

    func must(t *testing.T, err error) {
        t.Helper()
        if err != nil {
            t.Fatal(err)
        }
    }

    func client(t *testing.T, kafka *ottlatest.Kafka, options ...kgo.Opt) *kgo.Client {
        c, err := kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(kafka.Bootstrap, ",")...))...)
        must(t, err)
        return c
    }

    func create(t *testing.T, kafka *ottlatest.Kafka, name string, copies int16) {
        c := client(t, kafka)
        defer c.Close()
        retention := kmsg.NewCreateTopicsRequestTopicConfig()
        retention.Name, retention.Value = "retention.ms", kmsg.StringPtr(hour)
        topic := kmsg.NewCreateTopicsRequestTopic()
        topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, 1, copies
        topic.Configs = append(topic.Configs, retention)
        request := kmsg.NewCreateTopicsRequest()
        request.Topics = append(request.Topics, topic)
        answer, err := request.RequestWith(context.Background(), c)
        must(t, err)
        must(t, kerr.ErrorForCode(answer.Topics[0].ErrorCode))
    }

    func send(t *testing.T, kafka *ottlatest.Kafka, topic, value string) {
        c := client(t, kafka)
        defer c.Close()
        must(t, c.ProduceSync(context.Background(), &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
    }

    // first returns the first value that a new group gets.
    func first(t *testing.T, kafka *ottlatest.Kafka, topic, group string) string {
        c := client(t, kafka, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
        defer c.Close()
        fetches := c.PollFetches(context.Background())
        must(t, fetches.Err())
        return string(fetches.Records()[0].Value)
    }

    func TestMainJob(t *testing.T) {
        kafka := ottlatest.Start(t, "auto.create.topics.enable=false")
        create(t, kafka, "orders", 1)
        send(t, kafka, "orders", "old")
        if got := first(t, kafka, "orders", "shop"); got != "old" {
            t.Error(got)
        }
        kafka.Advance(time.Hour + time.Second)
        send(t, kafka, "orders", "new")
        if got := first(t, kafka, "orders", "other"); got != "new" {
            t.Error(got)
        }
    }

    func TestRegistry(t *testing.T) {
        answer, err := http.Get(ottlatest.Start(t).Registry() + "/subjects")
        must(t, err)
        defer answer.Body.Close()
        if answer.StatusCode != http.StatusOK {
            t.Error(answer.Status)
        }
    }

    func TestCluster(t *testing.T) {
        kafka := ottlatest.StartCluster(t, 3)
        create(t, kafka, "t", 3)
        kafka.KillNode(1)
        send(t, kafka, "t", "x")
        if got := first(t, kafka, "t", "g"); got != "x" {
            t.Error(got)
        }
        kafka.StartNode(1)
    }

    func TestFails(t *testing.T) {
        ottlatest.Start(t).StartNode(1)
    }
"""
REMOTE = "git.localhost/ottla.git"  # what git is told to find in this checkout


def client() -> str:
    """The exact version that all tests use."""
    with open(os.path.join(ROOT, "tests", "clients", "setup"), encoding="utf-8") as f:
        return "github.com/twmb/franz-go@" + re.search(r'^FRANZ_GO = "(.*)"', f.read(), re.M).group(1)


@case(needs=(), seconds=900)
def installs_and_tests() -> None:
    with Project("go") as project:
        project.write("shop_test.go", TEST)
        project.do("go", "mod", "init", "shop")
        project.do("go", "get", client())
        project.do("go", "mod", "edit", f"-replace=ottla/ottlatest={project.package('go')}")
        project.do("go", "mod", "tidy")
        project.do("go", "test", "-skip", "Fails", ".")
        project.shows(LOGGED, "go", "test", "-run", "Fails", ".")

        commit = run(["git", "-C", ROOT, "rev-parse", "HEAD"]).strip()
        project.env |= {"GOPRIVATE": "git.localhost", "GIT_CONFIG_COUNT": "1", "GIT_CONFIG_KEY_0": f"url.file://{ROOT}.insteadOf",
                        "GIT_CONFIG_VALUE_0": f"https://{REMOTE.removesuffix('.git')}"}  # fmt: skip
        project.do("go", "mod", "edit", f"-replace=ottla/ottlatest={REMOTE}/packages/go@{commit}")
        project.do("go", "mod", "tidy")
        project.shows(MISSING, "go", "test", "-run", "MainJob", ".")
        project.install_program()
        project.do("go", "test", "-run", "MainJob", ".")


if __name__ == "__main__":
    main()
