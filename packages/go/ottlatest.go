// Package ottlatest gives a test a Kafka of its own:
//
//	kafka := ottlatest.Start(t)
//	client, err := kgo.NewClient(kgo.SeedBrokers(kafka.Bootstrap))
//
// It runs `ottla server --test`, which ends with the test, or with this process, even if that is killed: then the pipe to its
// standard input is closed. The manual is docs/guides/develop/testing.md.
package ottlatest

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

const (
	answerTimeout = time.Minute // for an answer; a start takes milliseconds
	lines         = 100         // of the log of a failed test
)

// The program, if this copy of the package carries it (packages/build).
var carried []byte

// Kafka is a running Kafka of one node or several.
type Kafka struct {
	Bootstrap string // the addresses for a client, with commas between them
	HTTP      string // of the first node: /metrics and /health/ready
	Nodes     []Node

	t       testing.TB
	process *exec.Cmd
	input   io.WriteCloser
	answers *bufio.Reader
	log     log
	one     sync.Mutex // command at a time
}

// Node is one of a cluster. The first has the ID 1.
type Node struct {
	ID, PID         int
	Bootstrap, HTTP string
}

// Start starts a Kafka of one node, which ends with the test. Its settings are those of server.properties: "message.max.bytes=1000".
// If the test fails, it shows the log.
func Start(t testing.TB, settings ...string) *Kafka {
	t.Helper()
	return StartCluster(t, 1, settings...)
}

// StartCluster does the same with several nodes, each broker and controller.
func StartCluster(t testing.TB, nodes int, settings ...string) *Kafka {
	t.Helper()
	arguments := []string{"server", "--test", "--nodes", fmt.Sprint(nodes)}
	for _, setting := range settings {
		arguments = append(arguments, "--override", setting)
	}
	k := &Kafka{t: t}
	if err := k.start(arguments); err != nil {
		t.Fatalf("ottla: %v", err)
	}
	t.Cleanup(k.end)
	if err := k.answer(k); err != nil {
		t.Fatalf("ottla: %v", err)
	}
	return k
}

// Registry returns the URL of the schema registry. The first call starts it.
func (k *Kafka) Registry() string {
	k.t.Helper()
	return k.command("registry").Registry
}

// Advance moves the server's time forward. What is over by then has ended when it returns: retention, members of groups, transactions,
// offsets, tokens. Connections stay.
func (k *Kafka) Advance(by time.Duration) {
	k.t.Helper()
	k.command("advance %d", by.Milliseconds())
}

// Clear deletes all topics, schemas and groups, and returns to the real time.
func (k *Kafka) Clear() {
	k.t.Helper()
	k.command("clear")
}

// StopNode shuts a node of a cluster down; the others take over what it leads.
func (k *Kafka) StopNode(id int) {
	k.t.Helper()
	k.command("stop %d", id)
}

// KillNode ends a node of a cluster as kill -9 does.
func (k *Kafka) KillNode(id int) {
	k.t.Helper()
	k.command("kill %d", id)
}

// StartNode starts a node again that was stopped or killed, with its data and at its address.
func (k *Kafka) StartNode(id int) {
	k.t.Helper()
	k.command("start %d", id)
}

// Log returns what the server has logged.
func (k *Kafka) Log() string { return k.log.String() }

func (k *Kafka) start(arguments []string) error {
	program, remove, err := program()
	defer remove()
	if err != nil {
		return err
	}
	k.process = exec.Command(program, arguments...)
	k.process.Stderr = &k.log
	if k.input, err = k.process.StdinPipe(); err != nil {
		return err
	}
	output, err := k.process.StdoutPipe()
	if err != nil {
		return err
	}
	k.answers = bufio.NewReader(output)
	if err = k.process.Start(); err != nil {
		return fmt.Errorf("%w; $OTTLA may name another program", err)
	}
	return nil
}

func (k *Kafka) end() {
	k.input.Close()
	limit := time.AfterFunc(answerTimeout, k.kill)
	defer limit.Stop()
	_ = k.process.Wait() // how it ends is in its log
	if k.t.Failed() {
		all := strings.SplitAfter(k.Log(), "\n")
		k.t.Logf("log of ottla at %s:\n%s", k.Bootstrap, strings.Join(all[max(0, len(all)-lines):], ""))
	}
}

func (k *Kafka) kill() { _ = k.process.Process.Kill() }

// reply is what this package uses of the answers to commands.
type reply struct{ Registry string }

func (k *Kafka) command(format string, values ...any) (got reply) {
	k.t.Helper()
	k.one.Lock()
	defer k.one.Unlock()
	_, err := fmt.Fprintf(k.input, format+"\n", values...)
	if err == nil {
		err = k.answer(&got)
	}
	if err != nil {
		k.t.Fatalf("ottla: %s: %v", fmt.Sprintf(format, values...), err)
	}
	return got
}

// answer reads the line of JSON with which the server answers.
func (k *Kafka) answer(to any) error {
	limit := time.AfterFunc(answerTimeout, k.kill)
	defer limit.Stop()
	line, err := k.answers.ReadBytes('\n')
	if err != nil {
		return errors.New("the server has ended; its log says why")
	}
	var refused struct{ Error string }
	if err = json.Unmarshal(line, &refused); err == nil && refused.Error != "" {
		return errors.New(refused.Error)
	}
	return json.Unmarshal(line, to)
}

// program returns the path of the program: $OTTLA, the one that this package carries, or the first in $PATH; and what to do as soon as
// it runs.
func program() (string, func(), error) {
	nothing := func() {}
	if path := os.Getenv("OTTLA"); path != "" {
		return path, nothing, nil
	}
	if carried != nil {
		path, err := unpack()
		return path, func() { os.Remove(path) }, err
	}
	path, err := exec.LookPath("ottla")
	if err != nil {
		err = errors.New("there is no program `ottla` in $PATH: install it, or name it in $OTTLA (docs/guides/develop/testing.md)")
	}
	return path, nothing, err
}

func unpack() (string, error) {
	// A process that another goroutine starts meanwhile would have the file open, and the system runs no file that can be written to.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	file, err := os.CreateTemp("", "ottla-")
	if err != nil {
		return "", err
	}
	_, err = file.Write(carried)
	return file.Name(), errors.Join(err, file.Chmod(0o700), file.Close())
}

// log is a buffer for two goroutines.
type log struct {
	lock sync.Mutex
	text bytes.Buffer
}

func (l *log) Write(piece []byte) (int, error) {
	l.lock.Lock()
	defer l.lock.Unlock()
	return l.text.Write(piece)
}

func (l *log) String() string {
	l.lock.Lock()
	defer l.lock.Unlock()
	return l.text.String()
}
