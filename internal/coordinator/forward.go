package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"convoy/api"
	"convoy/keys"
	"convoy/ps/control"
)

// These gRPC metadata keys mark calls between coordinators. forwardedToLeaderHeader marks a call that a
// coordinator has forwarded to the presumed leader. Such a call is never forwarded again, which
// prevents forwarding loops. handleLocallyHeader marks a call that the receiver must handle itself, even as
// a follower.
const (
	forwardedToLeaderHeader = "convoy-hop"
	handleLocallyHeader     = "convoy-local"
)

// leaderRetryDelay is how long a coordinator waits for a change of leader before it retries the leader
// that it knows. A change of leader ends the wait early, so the delay only paces the retries.
const leaderRetryDelay = 50 * time.Millisecond

// leaderRoutedMethods lists the gRPC methods that the Raft leader handles. A follower forwards them.
//
// If servedWithoutLeader is set, a coordinator that finds no leader handles the call itself. The
// response of Cluster then says that there is no leader, and the response of Model says which step its
// checkpoint has. If linearizable is set, a quorum first confirms the leadership, which makes the call
// linearizable. Otherwise a deposed leader may respond before it learns of its successor.
//
// A call may be retried after it has taken effect, so each method must tolerate that. Submit has a
// request ID. A second Cancel finds the job cancelled. A second Pause or Resume finds that the job's
// count of pauses and resumes has changed, and UpdateJob and ChangeDrains have such counts too. A
// second Label, AddReplica, RemoveReplica, PutNames or
// PlaceSet finds nothing to do. TransferLeader names the old leader. A second deletion finds a
// tombstone, and a second Admit finds the key that it has issued. A second CreateToken leaves an extra
// token whose secret no caller receives. The other methods are idempotent.
var leaderRoutedMethods = map[string]struct{ servedWithoutLeader, linearizable bool }{
	api.Jobs_Submit_FullMethodName:       {linearizable: true},
	api.Jobs_List_FullMethodName:         {linearizable: true},
	api.Jobs_Status_FullMethodName:       {linearizable: true},
	api.Jobs_Watch_FullMethodName:        {},
	api.Jobs_Logs_FullMethodName:         {},
	api.Jobs_Cancel_FullMethodName:       {linearizable: true},
	api.Jobs_Pause_FullMethodName:        {linearizable: true},
	api.Jobs_Resume_FullMethodName:       {linearizable: true},
	api.Experiments_Label_FullMethodName: {linearizable: true},
	api.Jobs_Model_FullMethodName:        {servedWithoutLeader: true},
	api.Operations_Backup_FullMethodName: {linearizable: true},
	api.Jobs_Rows_FullMethodName:         {},
	api.Jobs_Cluster_FullMethodName:      {servedWithoutLeader: true},

	api.Experiments_SubmitSweep_FullMethodName: {linearizable: true},
	api.Experiments_Sweep_FullMethodName:       {linearizable: true},
	api.Experiments_ListSweeps_FullMethodName:  {linearizable: true},
	api.Experiments_CancelSweep_FullMethodName: {linearizable: true},
	api.Experiments_WatchSweep_FullMethodName:  {},

	api.Controls_FindMachines_FullMethodName: {linearizable: true},
	api.Controls_ChangeDrains_FullMethodName: {linearizable: true},
	api.Controls_UpdateJob_FullMethodName:    {linearizable: true},
	api.Controls_CancelJobs_FullMethodName:   {linearizable: true},

	api.Jobs_AddReplica_FullMethodName:     {},
	api.Jobs_RemoveReplica_FullMethodName:  {},
	api.Jobs_TransferLeader_FullMethodName: {},

	api.FileNames_PutNames_FullMethodName: {},

	api.Places_PlaceSet_FullMethodName: {linearizable: true},
	api.Places_FindSet_FullMethodName:  {},

	api.Features_ShareFeatures_FullMethodName: {},

	api.Folds_HeldOut_FullMethodName: {},

	api.Keys_Revoke_FullMethodName: {linearizable: true},

	api.Tokens_EnableTokens_FullMethodName: {linearizable: true},
	api.Tokens_CreateToken_FullMethodName:  {linearizable: true},
	api.Tokens_ListTokens_FullMethodName:   {linearizable: true},
	api.Tokens_RevokeTokens_FullMethodName: {linearizable: true},
	api.Tokens_Evict_FullMethodName:        {linearizable: true},
	api.Tokens_Admit_FullMethodName:        {linearizable: true},

	api.People_CreatePersonalToken_FullMethodName: {linearizable: true},

	api.Storage_Usage_FullMethodName:      {linearizable: true},
	api.Storage_DeleteJobs_FullMethodName: {linearizable: true},
	api.Storage_DeleteData_FullMethodName: {linearizable: true},
	api.Storage_Retain_FullMethodName:     {linearizable: true},
}

// leaderForwarder is the gRPC interceptor that routes the calls in leaderRoutedMethods to the Raft leader,
// and retries them across elections. It has no mutable state, so it is safe for concurrent use.
type leaderForwarder struct {
	selfID  string
	replica interface {
		Leader() (id, address string, term uint64)
		IsLeader() bool
		NotReadyReason() string
		ConfirmLeadership(ctx context.Context) error
		Changed() <-chan struct{}
		FSM() *control.FSM
	}
	getConn           func(address string) (grpc.ClientConnInterface, error)
	leaderWaitTimeout time.Duration   // how long a call waits for a Raft leader
	stopping          <-chan struct{} // closed when this coordinator stops
}

// errLeaderMoved is the error of a handler whose replica has lost the Raft leadership. It makes
// leaderForwarder retry the call at the next leader.
var errLeaderMoved = errors.New("leadership has moved")

func (f *leaderForwarder) interceptUnary(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	assignRequestID(req)
	if _, ok := leaderRoutedMethods[info.FullMethod]; !ok || hasHeader(ctx, handleLocallyHeader) {
		return handler(ctx, req)
	}
	var reply any
	err := f.callAtLeader(ctx, info.FullMethod, &streamResumeState{}, func(ctx context.Context) (err error) {
		reply, err = handler(ctx, req)
		return err
	}, func(ctx context.Context, conn grpc.ClientConnInterface) error {
		_, out, err := newRequestAndResponse(info.FullMethod)
		if err = cmp.Or(err, checkLeaderKnowsShorthand(req, f.replica.FSM())); err != nil {
			return err
		}
		reply = out
		return conn.Invoke(ctx, info.FullMethod, req, out)
	})
	if err != nil {
		return nil, err
	}
	return reply, nil
}

func (f *leaderForwarder) interceptStream(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	ctx := ss.Context()
	if _, ok := leaderRoutedMethods[info.FullMethod]; !ok || hasHeader(ctx, handleLocallyHeader) {
		return handler(srv, ss)
	}
	req, _, err := newRequestAndResponse(info.FullMethod)
	if err != nil {
		return err
	}
	if err := ss.RecvMsg(req); err != nil {
		return err
	}
	progress := newStreamResumeState(req)
	return f.callAtLeader(ctx, info.FullMethod, progress, func(context.Context) error {
		return handler(srv, &resumableStream{ServerStream: ss, bufferedRequest: req, resumeState: progress})
	}, func(ctx context.Context, conn grpc.ClientConnInterface) error {
		return relayStream(ctx, conn, info.FullMethod, req, &resumableStream{ServerStream: ss, resumeState: progress})
	})
}

// callAtLeader runs a call at the Raft leader. It calls handleLocally if this replica is the leader,
// and forward otherwise. It retries while the leadership moves or the leader is unreachable. It gives
// up after leaderWaitTimeout without progress, or shortly before the call's deadline.
func (f *leaderForwarder) callAtLeader(ctx context.Context, method string, progress *streamResumeState,
	handleLocally func(context.Context) error, forward func(context.Context, grpc.ClientConnInterface) error,
) error {
	forwarded := hasHeader(ctx, forwardedToLeaderHeader)
	leaderless := leaderRoutedMethods[method].servedWithoutLeader && !forwarded
	wait := f.leaderWaitTimeout
	if leaderless {
		wait = min(wait, time.Second)
	}
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)*9/10) // leave a tenth of the time for the response
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	for {
		changed := f.replica.Changed()
		id, address, _ := f.replica.Leader()
		before := progress.messagesSent
		err := errLeaderMoved
		hasRemoteLeader := id != "" && id != f.selfID && address != ""
		switch {
		case f.replica.IsLeader():
			if !leaderRoutedMethods[method].linearizable || f.replica.ConfirmLeadership(ctx) == nil {
				err = handleLocally(ctx)
			}
		case !forwarded && hasRemoteLeader:
			err = f.callRemoteLeader(ctx, id, address, forward)
		}
		switch {
		case !isRetryable(err):
			return err
		case ctx.Err() != nil:
			return status.FromContextError(ctx.Err()).Err()
		case forwarded:
			return f.notLeaderError("coordinator %s does not lead: ask it again without %s", f.selfID, forwardedToLeaderHeader)
		case !progress.prepareResume():
			return f.notLeaderError("coordinator %s lost the leader in the middle of the answer: ask again", f.selfID)
		case progress.messagesSent > before:
			timer.Reset(wait)
		}
		select {
		case <-changed:
		case <-time.After(leaderRetryDelay):
		case <-ctx.Done():
		case <-f.stopping:
			return f.notLeaderError("coordinator %s stops: ask another one", f.selfID)
		case <-timer.C:
			if leaderless {
				return handleLocally(ctx)
			}
			return f.leaderTimeoutError(id, address, wait, err)
		}
		if ctx.Err() != nil {
			return status.FromContextError(ctx.Err()).Err()
		}
	}
}

// callRemoteLeader forwards a call to the leader at address. It cancels the call, and returns
// errLeaderMoved, as soon as a different coordinator becomes the leader.
func (f *leaderForwarder) callRemoteLeader(ctx context.Context, id, address string, call func(context.Context, grpc.ClientConnInterface) error) error {
	conn, err := f.getConn(address)
	if err != nil {
		return f.notLeaderError("%v", err)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for range watchChanges(ctx, f.replica.Changed) {
			if leader, _, _ := f.replica.Leader(); leader != "" && leader != id {
				cancel(errLeaderMoved)
			}
		}
	})
	err = call(metadata.AppendToOutgoingContext(ctx, forwardedToLeaderHeader, "1", keys.CallerHeader, callerIdentity(ctx).String()), conn)
	if err != nil && errors.Is(context.Cause(ctx), errLeaderMoved) {
		err = errLeaderMoved
	}
	cancel(nil)
	watcher.Wait()
	return err
}

// isRetryable reports whether a call that failed with err may succeed later or at another coordinator.
// Handlers use the gRPC code Unavailable only for such failures.
func isRetryable(err error) bool {
	return errors.Is(err, errLeaderMoved) || status.Code(err) == codes.Unavailable
}

// notLeaderError returns an Unavailable error with the reason NOT_LEADER, which makes clients retry at
// this or another coordinator.
func (f *leaderForwarder) notLeaderError(format string, args ...any) error {
	s := status.Newf(codes.Unavailable, format, args...)
	if detailed, err := s.WithDetails(&errdetails.ErrorInfo{Reason: "NOT_LEADER", Domain: "convoy"}); err == nil {
		s = detailed
	}
	return s.Err()
}

func (f *leaderForwarder) leaderTimeoutError(id, address string, wait time.Duration, err error) error {
	if why := f.replica.NotReadyReason(); id == "" && why != "" {
		return f.notLeaderError("coordinator %s %s", f.selfID, why)
	}
	if id == "" || errors.Is(err, errLeaderMoved) {
		return f.notLeaderError("coordinator %s has known no leader for %v: a majority of the coordinators must run and reach each other; start those that are missing and ask again", f.selfID, wait.Round(time.Millisecond))
	}
	return f.notLeaderError("coordinator %s could not reach the leader %s at %s for %v: %s: start it or wait until another leads, and ask again", f.selfID, id, address, wait.Round(time.Millisecond), status.Convert(err).Message())
}

func hasHeader(ctx context.Context, key string) bool {
	return len(metadata.ValueFromIncomingContext(ctx, key)) > 0
}

// newRequestAndResponse returns an empty request message and an empty response message for a gRPC
// method.
func newRequestAndResponse(fullMethod string) (req, reply proto.Message, err error) {
	name := protoreflect.FullName(strings.ReplaceAll(strings.TrimPrefix(fullMethod, "/"), "/", "."))
	d, err := protoregistry.GlobalFiles.FindDescriptorByName(name)
	if err != nil {
		return nil, nil, fmt.Errorf("method %s: %w", fullMethod, err)
	}
	m, ok := d.(protoreflect.MethodDescriptor)
	if !ok {
		return nil, nil, fmt.Errorf("unknown method %s", fullMethod)
	}
	in, errIn := protoregistry.GlobalTypes.FindMessageByName(m.Input().FullName())
	out, errOut := protoregistry.GlobalTypes.FindMessageByName(m.Output().FullName())
	if err := errors.Join(errIn, errOut); err != nil {
		return nil, nil, fmt.Errorf("method %s: %w", fullMethod, err)
	}
	return in.New().Interface(), out.New().Interface(), nil
}
