package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/internal/system/failure"
)

// Error is an error that a coordinator returned.
type Error struct {
	Code codes.Code
	Text string // a human-readable message
}

func (e *Error) Error() string { return e.Text }

// errTooOld means that a coordinator is older than the previous release.
var errTooOld = &Error{codes.Unimplemented, "the coordinator " + api.ReleaseTooOld}

// BadInput reports whether err is the caller's mistake, such as an invalid job file or
// address. Trying again is pointless then.
func BadInput(err error) bool {
	return hasCode(err, codes.InvalidArgument) || errors.As(err, new(*AddressError))
}

func hasCode(err error, code codes.Code) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Code == code
}

// AddressError reports an invalid address.
type AddressError struct{ Address string }

func (e *AddressError) Error() string {
	return fmt.Sprintf("%q is not a coordinator's address: want host:port,… in --addr or %s", e.Address, AddressVariable)
}

// UnreachableError means that no coordinator answered within the time limit.
type UnreachableError struct {
	Addresses []string
	Reasons   []string      // one for each address; "" if it was not tried
	Limit     time.Duration // 0 if all addresses refused and the call did not wait

	foreign bool   // another cluster has answered
	member  bool   // the client has OneCluster, so its addresses were right once
	remedy  string // if keys are the cause
	unready string // if a coordinator runs and does not serve
	allRun  bool   // a coordinator has taken the connection at each address
	met     bool   // the cluster has answered before, so the addresses are right
}

// Is matches ErrOtherCluster.
func (e *UnreachableError) Is(target error) bool { return target == ErrOtherCluster && e.foreign }

func (e *UnreachableError) Error() string {
	if e.unready != "" {
		return e.unready
	}
	if e.remedy != "" {
		return fmt.Sprintf("connect to %s: %s", strings.Join(e.Addresses, ", "), e.remedy)
	}
	tried, within, advice := slices.Clone(e.Addresses), "", ""
	for i := range tried {
		if e.Reasons[i] != "" {
			tried[i] += " (" + e.Reasons[i] + ")"
		}
	}
	if e.Limit > 0 {
		within = fmt.Sprintf(" within %v", e.Limit)
	}
	if !e.allRun && !e.met {
		advice = "; start one with `coordinator serve`, or name another with --addr or " + AddressVariable
	}
	if advice != "" && e.member {
		advice = "; start one, or if all have new addresses, give one of them to `coordinator login ADDR`"
	}
	if e.foreign {
		return fmt.Sprintf("no coordinator of this key's cluster answered%s: %s", within, strings.Join(tried, "; "))
	}
	return fmt.Sprintf("no coordinator answered%s: %s%s", within, strings.Join(tried, "; "), advice)
}

// repeatable reports whether another replica, or the same one later, may succeed.
func repeatable(err error) bool {
	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled, codes.Aborted:
		return true
	}
	return errors.Is(err, context.DeadlineExceeded)
}

// refused reports whether no process listens at an address. gRPC only returns the system's
// text: "connection refused" on Unix, "actively refused it" on Windows.
func refused(err error) bool {
	return status.Code(err) == codes.Unavailable && strings.Contains(status.Convert(err).Message(), "refused")
}

// sentence converts a gRPC status to an Error. Other errors stay.
func sentence(err error) error {
	s, ok := status.FromError(err)
	if !ok {
		return err
	}
	if s.Code() == codes.Unimplemented {
		return &Error{s.Code(), "the server is not a Convoy coordinator (" + s.Message() + "), or it " + api.ReleaseTooOld}
	}
	if api.CauseOf(err) == api.Cause_CAUSE_DISK_FULL {
		return failure.Mark(&Error{s.Code(), s.Message()}, failure.ErrDiskFull)
	}
	return &Error{s.Code(), s.Message()}
}

// shortReason returns the shortest form of a reason. gRPC wraps network errors in sentences.
func shortReason(err error) string {
	s, ok := status.FromError(err)
	if !ok {
		return err.Error()
	}
	if s.Code() == codes.DeadlineExceeded || s.Code() == codes.Canceled || strings.Contains(s.Message(), "handshake failed: "+context.DeadlineExceeded.Error()) {
		return "no answer in time"
	}
	m := s.Message()
	for _, wrapper := range []string{"connection error: desc = ", "transport: ", "Error while dialing: "} {
		if i := strings.LastIndex(m, wrapper); i >= 0 {
			m = m[i+len(wrapper):]
		}
	}
	m = strings.Trim(m, `"\`)
	if i := strings.LastIndex(m, "connect: "); i >= 0 { // dial tcp 127.0.0.1:7070: connect: …
		m = m[i+len("connect: "):]
	}
	return m
}

// explainText replaces gRPC's internal error for a request that cannot be encoded. In proto3 only
// a string that is not UTF-8 causes that.
func explainText(request any, err error) error {
	if m, ok := request.(proto.Message); ok && status.Code(err) == codes.Internal {
		if _, failed := proto.Marshal(m); failed != nil {
			return status.Error(codes.InvalidArgument, "a name is not UTF-8, and a cluster has no such names: check it, and the terminal's encoding")
		}
	}
	return err
}

func explainCalls(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	return explainText(request, invoke(ctx, method, request, reply, conn, options...))
}

func explainStreams(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
	s, err := open(ctx, desc, conn, method, options...)
	if err != nil {
		return nil, err
	}
	return explained{s}, nil
}

type explained struct{ grpc.ClientStream }

func (s explained) SendMsg(request any) error {
	return explainText(request, s.ClientStream.SendMsg(request))
}
