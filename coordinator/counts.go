package coordinator

import (
	"context"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/cluster/metrics"
)

// refusals counts the calls that are refused because of their content. It also sees calls
// that never reach a handler: those of unknown methods, those that are too long, and those
// that cannot be decoded.
type refusals struct{ metrics *metrics.Replica }

type methodKey struct{}

// TagRPC notes a call's method, if the API has it. So callers cannot add names to the
// metrics.
func (r refusals) TagRPC(ctx context.Context, info *stats.RPCTagInfo) context.Context {
	method := "unknown"
	if _, _, err := messages(info.FullMethodName); err == nil && strings.HasPrefix(info.FullMethodName, "/"+string(api.File_jobs_proto.Package())+".") {
		method = info.FullMethodName
	}
	return context.WithValue(ctx, methodKey{}, method)
}

var refusalReasons = map[codes.Code]string{
	codes.InvalidArgument: "malformed", codes.OutOfRange: "malformed", codes.ResourceExhausted: "too_long", codes.Unimplemented: "unexpected",
	codes.PermissionDenied: "forbidden", codes.NotFound: "unknown", codes.AlreadyExists: "duplicate",
}

// HandleRPC counts a call that ends with one of these codes.
func (r refusals) HandleRPC(ctx context.Context, s stats.RPCStats) {
	end, ok := s.(*stats.End)
	if !ok {
		return
	}
	code := status.Code(end.Error)
	if code == codes.Internal && strings.Contains(status.Convert(end.Error).Message(), "unmarshal") {
		code = codes.InvalidArgument
	}
	if reason := refusalReasons[code]; reason != "" {
		method, _ := ctx.Value(methodKey{}).(string)
		r.metrics.Refused(method, reason)
	}
}

// TagConn does nothing.
func (refusals) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }

// HandleConn does nothing.
func (refusals) HandleConn(context.Context, stats.ConnStats) {}
