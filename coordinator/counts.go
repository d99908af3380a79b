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

// HandleRPC counts a call that ends with one of the codes below.
func (r refusals) HandleRPC(ctx context.Context, s stats.RPCStats) {
	end, ok := s.(*stats.End)
	if !ok {
		return
	}
	reason := ""
	switch status.Code(end.Error) {
	case codes.InvalidArgument, codes.OutOfRange:
		reason = "malformed"
	case codes.ResourceExhausted:
		reason = "too_long"
	case codes.Unimplemented:
		reason = "unexpected"
	case codes.PermissionDenied:
		reason = "forbidden"
	case codes.NotFound:
		reason = "unknown"
	case codes.AlreadyExists:
		reason = "duplicate"
	case codes.Internal:
		if strings.Contains(status.Convert(end.Error).Message(), "unmarshal") {
			reason = "malformed"
		}
	}
	if reason != "" {
		method, _ := ctx.Value(methodKey{}).(string)
		r.metrics.Refused(method, reason)
	}
}

// TagConn does nothing.
func (refusals) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }

// HandleConn does nothing.
func (refusals) HandleConn(context.Context, stats.ConnStats) {}
