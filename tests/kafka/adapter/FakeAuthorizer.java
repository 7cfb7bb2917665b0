package ottla.suite;

import static ottla.suite.Fakes.UNKNOWN;
import static ottla.suite.Fakes.fake;

import java.io.IOException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.message.CreateAclsRequestData;
import org.apache.kafka.common.message.CreateAclsResponseData;
import org.apache.kafka.common.message.DeleteAclsRequestData;
import org.apache.kafka.common.message.DeleteAclsResponseData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.CreateAclsRequest;
import org.apache.kafka.common.requests.DeleteAclsRequest;
import org.apache.kafka.common.requests.DeleteAclsResponse;
import org.apache.kafka.metadata.authorizer.StandardAcl;
import org.apache.kafka.metadata.authorizer.StandardAuthorizer;
import org.apache.kafka.server.authorizer.AclCreateResult;
import org.apache.kafka.server.authorizer.AclDeleteResult;

/** A stand-in for a node's authorizer. It lists ACLs from the metadata log, and changes them by requests to the controller. It decides nothing. */
record FakeAuthorizer(Node node) {
    private static final int VERSION = 3;

    Object plugin() {
        Object authorizer = fake(StandardAuthorizer.class, (method, args, type) -> switch (method) {
            case "acls" -> list((AclBindingFilter) args[0]);
            case "createAcls" -> create((List<?>) args[1]);
            case "deleteAcls" -> delete((List<?>) args[1]);
            default -> UNKNOWN;
        });
        return Plugin.wrapInstance(authorizer, null, "authorizer.class.name");
    }

    private List<AclBinding> list(AclBindingFilter filter) throws Exception {
        return node.metadata.image().acls().acls().values().stream().map(StandardAcl::toBinding).filter(filter::matches).toList();
    }

    private List<?> create(List<?> acls) throws IOException {
        if (acls.isEmpty()) return List.of();
        var request = new CreateAclsRequestData().setCreations(acls.stream().map(acl -> CreateAclsRequest.aclCreation((AclBinding) acl)).toList());
        var response = (CreateAclsResponseData) Wire.ask(node.controllerPort(), VERSION, request);

        response.results().forEach(result -> Errors.forCode(result.errorCode()).maybeThrow());
        return acls.stream().map(acl -> CompletableFuture.completedFuture(AclCreateResult.SUCCESS)).toList();
    }

    private List<?> delete(List<?> filters) throws IOException {
        var request = new DeleteAclsRequestData()
            .setFilters(filters.stream().map(filter -> DeleteAclsRequest.deleteAclsFilter((AclBindingFilter) filter)).toList());
        var response = (DeleteAclsResponseData) Wire.ask(node.controllerPort(), VERSION, request);

        return response.filterResults().stream().map(result -> {
            Errors.forCode(result.errorCode()).maybeThrow();
            var deleted = result.matchingAcls().stream().map(DeleteAclsResponse::aclBinding).map(AclDeleteResult.AclBindingDeleteResult::new);
            return CompletableFuture.completedFuture(new AclDeleteResult(deleted.toList()));
        }).toList();
    }
}
