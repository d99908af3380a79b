package coordinator

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"path"
	"runtime/debug"
	"slices"
	"strings"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/digest"
	"convoy/keys"
	"convoy/ps/control"
)

// callInterceptor holds the gRPC interceptors that authorise, audit and log each incoming call, and
// that recover from panics in handlers.
type callInterceptor struct{ *serviceBase }

// callerIdentity returns the role and name of a gRPC call's client, from its TLS certificate. For a
// call that another coordinator has forwarded, it returns the original client. In a cluster without TLS
// keys, the role is empty.
func callerIdentity(ctx context.Context) keys.Identity {
	peer := keys.PeerOf(ctx).Identity
	if header := metadata.ValueFromIncomingContext(ctx, keys.CallerHeader); peer.Role == keys.Coordinator && len(header) > 0 {
		role, name, _ := strings.Cut(header[0], " ")
		return keys.Identity{Role: keys.Role(role), Name: name}
	}
	return peer
}

// resolveJobOwner returns the owner to record for a submitted job: the name in the caller's TLS
// certificate, or else the name that the client claims. A local run always uses the claimed name. If
// such a run accepts remote workers, it calls with its coordinator's key, and that must not change the
// job's record. On a cluster with its account's keys, an admin may claim any name too, because a key's
// name cannot spell every login name.
func (s *jobService) resolveJobOwner(ctx context.Context, claimedOwner string) string {
	if s.cfg.InProcess {
		return claimedOwner
	}
	who := callerIdentity(ctx)
	if s.cfg.Keys.IsLocal() && who.Role == keys.Admin {
		return cmp.Or(claimedOwner, who.Name)
	}
	return cmp.Or(who.Name, claimedOwner)
}

// admitCall checks the caller's release and role. It runs before the request is read or forwarded.
func (c *callInterceptor) admitCall(ctx context.Context, info *tap.Info) (context.Context, error) {
	if err := checkCallerRelease(info); err != nil {
		return nil, err
	}
	return c.authorizeRole(ctx, info)
}

// authorizeRole rejects a call unless the caller's role may use the method.
func (c *callInterceptor) authorizeRole(ctx context.Context, info *tap.Info) (context.Context, error) {
	if c.cfg.Keys == nil {
		return ctx, nil
	}
	who := callerIdentity(ctx)
	p, known := accessPolicyByMethod[info.FullMethodName]
	switch {
	case !known:
		return nil, status.Errorf(codes.Unimplemented, "unknown method %.80q", info.FullMethodName)
	case who.Role == keys.Coordinator || slices.Contains(p.allowedRoles, who.Role):
		return ctx, nil
	}
	c.cfg.Metrics.CountRejectedCall(info.FullMethodName, "forbidden")
	c.rateLimitedLog.Named("audit").Warn("call refused", zap.Stringer("by", who), zap.String("call", path.Base(info.FullMethodName)))
	needed := keys.Coordinator
	if len(p.allowedRoles) > 0 {
		needed = p.allowedRoles[0]
	}
	return nil, status.Errorf(codes.PermissionDenied, "%v may not call %s: give --tls a key with the role %s", who, path.Base(info.FullMethodName), needed)
}

// authorizeUnary checks ownership for a unary call, and writes the audit log. It runs after forwarding,
// because only the coordinator that handles the call is sure to know the job.
func (c *callInterceptor) authorizeUnary(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (reply any, err error) {
	if err = c.checkOwnership(ctx, info.FullMethod, req); err == nil {
		reply, err = handler(ctx, req)
	}
	c.auditCall(ctx, info.FullMethod, req, reply, err)
	return reply, err
}

func (c *callInterceptor) authorizeStream(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	return handler(srv, authorizingStream{ss, c, info.FullMethod})
}

// authorizingStream is a gRPC server stream that checks ownership and writes the audit log for each
// request that it receives.
type authorizingStream struct {
	grpc.ServerStream
	interceptor *callInterceptor
	method      string
}

func (s authorizingStream) RecvMsg(req any) error {
	if err := s.ServerStream.RecvMsg(req); err != nil {
		return err
	}
	err := s.interceptor.checkOwnership(s.Context(), s.method, req)
	s.interceptor.auditCall(s.Context(), s.method, req, nil, err)
	return err
}

// checkOwnership rejects a request that concerns another user's job, sweep or dataset, or that names a
// worker which the caller's key does not cover.
func (c *callInterceptor) checkOwnership(ctx context.Context, method string, req any) error {
	who := callerIdentity(ctx)
	held, isHeldRequest := req.(*api.HeldRequest)
	namesWorker := isHeldRequest && held.Worker != ""
	if namesWorker && who.Role != "" && !who.Works(held.Worker) {
		return status.Errorf(codes.PermissionDenied, "the key of %v is not for worker %.80q", who, held.Worker)
	}
	if who.Role != keys.User || !accessPolicyByMethod[method].ownerOnly {
		return nil
	}
	fsm := c.replica.FSM()
	switch req := req.(type) {
	case *api.DeleteJobsRequest, *api.CancelJobsRequest:
		return nil // the handler checks the owner of each job
	case *api.RetainRequest:
		if req.Policy == nil {
			return nil
		}
		return status.Errorf(codes.PermissionDenied, "%v may not change the retention: ask an admin, or tag your jobs with keep", who)
	case *api.SweepRequest:
		if sweep := fsm.Sweep(req.Sweep); sweep != nil {
			return checkCallerOwns(ctx, "sweep "+req.Sweep, sweep.Owner)
		}
		return status.Errorf(codes.NotFound, "there is no sweep %.80q: `job sweep list` shows the sweeps", req.Sweep)
	case interface{ GetDigest() []byte }: // the request names a dataset by its manifest's digest
		if c.datasetReadFilter(ctx)(hex.EncodeToString(req.GetDigest())) {
			return nil
		}
	case interface{ GetJob() string }:
		j, err := c.jobStatus(req.GetJob())
		return cmp.Or(err, checkCallerOwns(ctx, "job "+j.GetJob(), j.GetOwner()))
	}
	return status.Errorf(codes.PermissionDenied, "%v has no job with this data: ask its owner or an admin", who)
}

// datasetReadFilter returns a function that reports whether the caller may read a dataset, given the
// digest of its manifest. A user may read only the datasets of that user's jobs. Other roles may read
// all datasets.
func (s *serviceBase) datasetReadFilter(ctx context.Context) func(manifest string) bool {
	who := callerIdentity(ctx)
	if who.Role != keys.User {
		return func(string) bool { return true }
	}
	owned := map[string]bool{}
	for _, r := range s.replica.FSM().Jobs() {
		if r.Submit.Owner == who.Name {
			for _, name := range control.AllManifestDigestsOf(r) {
				owned[name] = true
			}
		}
	}
	return func(manifest string) bool { return owned[manifest] }
}

// checkCallerOwns returns a PermissionDenied error if the caller has the role User and is not the owner
// of a job or sweep. resourceName names the job or sweep in the error.
func checkCallerOwns(ctx context.Context, resourceName, owner string) error {
	if who := callerIdentity(ctx); who.Role == keys.User && who.Name != owner {
		return status.Errorf(codes.PermissionDenied, "%s belongs to %s, not to %s: ask its owner or an admin", resourceName, cmp.Or(owner, "nobody"), who.Name)
	}
	return nil
}

// auditCall writes a call to the audit log, whether it succeeded or not, if its method is audited. It
// skips dry runs, callers without a key, and calls that ended with NotFound.
func (c *callInterceptor) auditCall(ctx context.Context, method string, req, reply any, err error) {
	who := callerIdentity(ctx)
	dry, hasDryRun := req.(interface{ GetDryRun() bool })
	isDryRun := hasDryRun && dry.GetDryRun()
	isAudited := accessPolicyByMethod[method].audited && who.Role != ""
	if isDryRun || !isAudited || status.Code(err) == codes.NotFound {
		return
	}
	var about string
	switch req := req.(type) {
	case *api.SubmitRequest:
		submitted, _ := reply.(*api.SubmitResponse)
		about = submitted.GetJob().GetJob()
	case *api.SubmitSweepRequest:
		submitted, _ := reply.(*api.SweepRecord)
		about = submitted.GetSweep()
	case *api.PlaceSetRequest:
		// Leave out the dataset's location. An allowed location is in the Raft log anyway, and a rejected
		// location may contain a secret.
		about = digest.Of(req.Manifest).String()
	case *api.TokensEnable: // the request contains private keys, so it is not logged
	case proto.Message:
		about = protojson.MarshalOptions{}.Format(req)
	}
	c.writeAuditLog(who, path.Base(method), about, err)
}

// writeAuditLog logs who made a call, what the call concerned, and its status code.
func (s *serviceBase) writeAuditLog(caller keys.Identity, call, detail string, err error) {
	const maxDetailBytes = 128 << 10 // enough for the job IDs of the largest DeleteJobs call
	s.log.Named("audit").Info("call answered", zap.String("call", call), zap.Stringer("by", caller), zap.String("about", detail[:min(len(detail), maxDetailBytes)]), zap.Stringer("result", status.Code(err)))
}

// handlePanic logs the panic of a gRPC handler with its stack, and returns an Internal error for the
// client.
func (c *callInterceptor) handlePanic(_ context.Context, p any) error {
	c.log.Error("a call panicked", zap.String("error", fmt.Sprint(p)), zap.ByteString("stack", debug.Stack()))
	return status.Errorf(codes.Internal, "coordinator %s failed inside a call (%v): its log has the stack; please report it", c.cfg.ID, p)
}
