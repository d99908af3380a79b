package coordinator

import (
	"context"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/internal/cluster/metrics"
)

// rejectedRPCCounter is a gRPC stats handler that counts rejected calls in the metrics. Unlike an
// interceptor, it also sees the calls that never reach a handler: unknown methods, oversized messages,
// and messages that cannot be decoded.
type rejectedRPCCounter struct{ metrics *metrics.Replica }

// methodContextKey is the context key under which rejectedRPCCounter stores the method name of a gRPC call.
type methodContextKey struct{}

// TagRPC stores the call's method name in the context. A method that is not in Convoy's API is stored
// as "unknown", so that callers cannot create arbitrary metric labels.
func (r rejectedRPCCounter) TagRPC(ctx context.Context, info *stats.RPCTagInfo) context.Context {
	method := "unknown"
	if _, _, err := newRequestAndResponse(info.FullMethodName); err == nil && strings.HasPrefix(info.FullMethodName, "/"+string(api.File_jobs_proto.Package())+".") {
		method = info.FullMethodName
	}
	return context.WithValue(ctx, methodContextKey{}, method)
}

var rejectionReasonByCode = map[codes.Code]string{
	codes.InvalidArgument: "malformed", codes.OutOfRange: "malformed", codes.ResourceExhausted: "too_long", codes.Unimplemented: "unexpected",
	codes.PermissionDenied: "forbidden", codes.NotFound: "unknown", codes.AlreadyExists: "duplicate",
}

// HandleRPC counts a finished call as rejected if rejectionReasonByCode lists its status code.
func (r rejectedRPCCounter) HandleRPC(ctx context.Context, s stats.RPCStats) {
	end, ok := s.(*stats.End)
	if !ok {
		return
	}
	code := status.Code(end.Error)
	if code == codes.Internal && strings.Contains(status.Convert(end.Error).Message(), "unmarshal") {
		code = codes.InvalidArgument
	}
	if reason := rejectionReasonByCode[code]; reason != "" {
		method, _ := ctx.Value(methodContextKey{}).(string)
		r.metrics.CountRejectedCall(method, reason)
	}
}

// TagConn implements stats.Handler, and does nothing.
func (rejectedRPCCounter) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context {
	return ctx
}

// HandleConn implements stats.Handler, and does nothing.
func (rejectedRPCCounter) HandleConn(context.Context, stats.ConnStats) {}
