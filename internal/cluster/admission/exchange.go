package admission

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/internal/cluster/port"
	"convoy/internal/system/failure"
	"convoy/keys"
)

// The join protocol is one request and one response, each a length-prefixed protobuf message. It does not
// use gRPC, so that an unauthenticated caller can reach as little code as possible.
const (
	// maxRequestBytes limits a join request. It fits a token and a certificate signing request, and keeps
	// the memory that an unauthenticated caller can claim small.
	maxRequestBytes = 2 << 10
	// maxResponseBytes limits a join response, which holds certificates and the coordinators' addresses.
	maxResponseBytes = 64 << 10
	// joinExchangeTimeout limits the whole join exchange on both sides, so that a stalled peer cannot hold the
	// connection open. It must leave the coordinator time to decide on the request.
	joinExchangeTimeout = 10 * time.Second
	// dialTimeout limits the TCP connection attempt, so that an applicant does not spend all of
	// joinExchangeTimeout on an unreachable coordinator.
	dialTimeout = 3 * time.Second
)

// JoinServer is the coordinator's side of the join protocol. It reads applicants' requests,
// rate-limits failed attempts, and leaves the decision to DecideJoinRequest. Serve may run
// concurrently for many connections.
type JoinServer struct {
	TLSKeys *keys.Ring
	// DecideJoinRequest decides whether an applicant gets a certificate. To reject the request, it sets the Refusal
	// field of the response.
	DecideJoinRequest func(context.Context, *api.AdmitRequest) *api.AdmitResponse
	// OnJoinFailed is called with the applicant's address and the cause whenever a join attempt fails.
	OnJoinFailed func(from net.Addr, why error)

	attemptLimiter attemptLimiter
}

// Serve handles one applicant's connection: it performs the TLS handshake, reads the join request and
// writes the response. It is the handler for the protocol port.JoinWithToken.
func (s *JoinServer) Serve(ctx context.Context, raw net.Conn) {
	ctx, cancel := context.WithTimeout(ctx, joinExchangeTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	conn := tls.Server(raw, port.JoinWithToken.SetALPN(s.TLSKeys.ApplicantsConfig()))
	if err := s.handleRequest(ctx, conn, raw.RemoteAddr()); err != nil {
		s.OnJoinFailed(raw.RemoteAddr(), err)
	}
}

func (s *JoinServer) handleRequest(ctx context.Context, conn io.ReadWriter, from net.Addr) error {
	request := &api.AdmitRequest{}
	if err := (protodelim.UnmarshalOptions{MaxSize: maxRequestBytes}).UnmarshalFrom(bufio.NewReader(conn), request); err != nil {
		return fmt.Errorf("read a newcomer's request: %w", err)
	}
	response := &api.AdmitResponse{Refusal: "too many attempts from this address are under way or have failed", Retry: true}
	if s.attemptLimiter.allowAttempt(from) {
		if response = s.DecideJoinRequest(ctx, request); response.Refusal == "" {
			s.attemptLimiter.refundAttempt(from)
		}
	}
	if _, err := protodelim.MarshalTo(conn, response); err != nil || response.Refusal == "" {
		return err
	}
	return errors.New(response.Refusal)
}

// NonRetryableError wraps an error of a join attempt that retrying at the same coordinator would not fix.
type NonRetryableError struct{ error }

func (e NonRetryableError) Unwrap() error { return e.error }

// ErrDenied marks a permanent rejection of a join request by the cluster that the token belongs to. Trying
// another coordinator is pointless, because all of them would reject the request.
var ErrDenied = errors.New("denied")

// RedeemToken sends a join request to the coordinator at address, and installs the returned certificate in the
// applicant. It also returns the local IP address of the connection. If request.Address has a wildcard
// host such as 0.0.0.0, the coordinator is sent that local IP address instead.
func RedeemToken(ctx context.Context, address string, applicant *keys.Applicant, request *api.AdmitRequest) (response *api.AdmitResponse, localIP string, err error) {
	ctx, cancel := context.WithTimeout(ctx, joinExchangeTimeout)
	defer cancel()
	raw, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, "", err
	}
	context.AfterFunc(ctx, func() { _ = raw.Close() })
	conn := tls.Client(raw, port.JoinWithToken.SetALPN(applicant.Config()))
	if err := conn.HandshakeContext(ctx); err != nil {
		return nil, "", explainHandshakeError(address, err)
	}
	localIP, _, _ = net.SplitHostPort(raw.LocalAddr().String()) // cannot fail, because a TCP address always has a port
	if host, number, _ := net.SplitHostPort(request.Address); net.ParseIP(host).IsUnspecified() {
		request = proto.CloneOf(request)
		request.Address = net.JoinHostPort(localIP, number)
	}
	response = &api.AdmitResponse{}
	if _, err = protodelim.MarshalTo(conn, request); err == nil {
		err = protodelim.UnmarshalOptions{MaxSize: maxResponseBytes}.UnmarshalFrom(bufio.NewReader(conn), response)
	}
	switch {
	case err != nil:
		return nil, "", fmt.Errorf("%s does not answer: %w", address, err)
	case response.Retry:
		return nil, "", fmt.Errorf("%s: %s", address, response.Refusal)
	case response.Refusal != "":
		return nil, "", NonRetryableError{failure.Mark(errors.New(response.Refusal), ErrDenied)}
	}
	if err := applicant.Accept(response.Certificate, response.Renewer); err != nil {
		return nil, "", NonRetryableError{failure.Mark(err, ErrDenied)}
	}
	return response, localIP, nil
}

// explainHandshakeError turns a failed TLS handshake with a coordinator into an error with advice for the
// user. It wraps the errors that retrying cannot fix in a NonRetryableError.
func explainHandshakeError(address string, err error) error {
	const unsent = "the token was not sent"
	switch {
	case errors.Is(err, keys.ErrOtherCluster):
		return NonRetryableError{fmt.Errorf("the server at %s belongs to another cluster than the token, so %s: check the address, or ask for a token of that cluster", address, unsent)}
	case errors.As(err, new(tls.RecordHeaderError)):
		return NonRetryableError{fmt.Errorf("the server at %s has no TLS, so %s: check the address; a cluster without keys takes no tokens", address, unsent)}
	case strings.Contains(err.Error(), "no application protocol"): // crypto/tls does not export its alert type, so compare the text
		return NonRetryableError{fmt.Errorf("the server at %s takes no tokens, so %s: check the port, or upgrade that coordinator", address, unsent)}
	case errors.As(err, new(net.Error)), errors.Is(err, io.EOF), errors.Is(err, keys.ErrClock):
		return fmt.Errorf("%s: %w", address, err)
	}
	return NonRetryableError{fmt.Errorf("the server at %s is not a coordinator of the token's cluster, so %s: %w", address, unsent, err)}
}
