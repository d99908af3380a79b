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
	"convoy/cluster/port"
	"convoy/internal/system/failure"
	"convoy/keys"
)

// The exchange is one request and one answer, each a length and a protobuf message. It does not
// use gRPC, so that a caller without a key reaches as little code as possible.
const (
	requestBytes  = 2 << 10
	answerBytes   = 64 << 10
	exchangeLimit = 10 * time.Second
	dialLimit     = 3 * time.Second
)

// Server answers newcomers at a coordinator's port.
type Server struct {
	Keys *keys.Ring
	// Admit decides about a request. It puts a refusal into the answer.
	Admit func(context.Context, *api.AdmitRequest) *api.AdmitResponse
	// Refused is told why a caller got no key.
	Refused func(from net.Addr, why error)

	attempts limiter
}

// Serve answers one connection of the protocol port.Join.
func (d *Server) Serve(ctx context.Context, raw net.Conn) {
	ctx, cancel := context.WithTimeout(ctx, exchangeLimit)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	conn := tls.Server(raw, port.Join.Of(d.Keys.ApplicantsConfig()))
	if err := d.answer(ctx, conn, raw.RemoteAddr()); err != nil {
		d.Refused(raw.RemoteAddr(), err)
	}
}

func (d *Server) answer(ctx context.Context, conn io.ReadWriter, from net.Addr) error {
	request := &api.AdmitRequest{}
	if err := (protodelim.UnmarshalOptions{MaxSize: requestBytes}).UnmarshalFrom(bufio.NewReader(conn), request); err != nil {
		return fmt.Errorf("read a newcomer's request: %w", err)
	}
	answer := &api.AdmitResponse{Refusal: "too many attempts from this address are under way or have failed", Retry: true}
	if d.attempts.take(from) {
		if answer = d.Admit(ctx, request); answer.Refusal == "" {
			d.attempts.refund(from)
		}
	}
	if _, err := protodelim.MarshalTo(conn, answer); err != nil || answer.Refusal == "" {
		return err
	}
	return errors.New(answer.Refusal)
}

// Refusal is an error that another attempt would get too.
type Refusal struct{ error }

func (r Refusal) Unwrap() error { return r.error }

// ErrDenied marks a Refusal by the token's own cluster, which all its coordinators would repeat.
var ErrDenied = errors.New("denied")

// Redeem sends a request to the coordinator at an address, and completes the applicant's key with
// the answer. It also returns this machine's IP address on the way there. If the request's address
// stands for all interfaces, the coordinator is told that IP address instead.
func Redeem(ctx context.Context, address string, a *keys.Applicant, request *api.AdmitRequest) (answer *api.AdmitResponse, local string, err error) {
	ctx, cancel := context.WithTimeout(ctx, exchangeLimit)
	defer cancel()
	raw, err := (&net.Dialer{Timeout: dialLimit}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, "", err
	}
	context.AfterFunc(ctx, func() { _ = raw.Close() })
	conn := tls.Client(raw, port.Join.Of(a.Config()))
	if err := conn.HandshakeContext(ctx); err != nil {
		return nil, "", explain(address, err)
	}
	local, _, _ = net.SplitHostPort(raw.LocalAddr().String()) // a socket's address has a port
	if host, number, _ := net.SplitHostPort(request.Address); net.ParseIP(host).IsUnspecified() {
		request = proto.CloneOf(request)
		request.Address = net.JoinHostPort(local, number)
	}
	answer = &api.AdmitResponse{}
	if _, err = protodelim.MarshalTo(conn, request); err == nil {
		err = protodelim.UnmarshalOptions{MaxSize: answerBytes}.UnmarshalFrom(bufio.NewReader(conn), answer)
	}
	switch {
	case err != nil:
		return nil, "", fmt.Errorf("%s does not answer: %w", address, err)
	case answer.Retry:
		return nil, "", fmt.Errorf("%s: %s", address, answer.Refusal)
	case answer.Refusal != "":
		return nil, "", Refusal{failure.Mark(errors.New(answer.Refusal), ErrDenied)}
	}
	if err := a.Accept(answer.Certificate, answer.Renewer); err != nil {
		return nil, "", Refusal{failure.Mark(err, ErrDenied)}
	}
	return answer, local, nil
}

// explain says why a handshake has failed.
func explain(address string, err error) error {
	const unsent = "the token was not sent"
	switch {
	case errors.Is(err, keys.ErrOtherCluster):
		return Refusal{fmt.Errorf("the server at %s belongs to another cluster than the token, so %s: check the address, or ask for a token of that cluster", address, unsent)}
	case errors.As(err, new(tls.RecordHeaderError)):
		return Refusal{fmt.Errorf("the server at %s has no TLS, so %s: check the address; a cluster without keys takes no tokens", address, unsent)}
	case strings.Contains(err.Error(), "no application protocol"): // the alert's type is not exported
		return Refusal{fmt.Errorf("the server at %s takes no tokens, so %s: check the port, or upgrade that coordinator", address, unsent)}
	case errors.As(err, new(net.Error)), errors.Is(err, io.EOF), errors.Is(err, keys.ErrClock):
		return fmt.Errorf("%s: %w", address, err)
	}
	return Refusal{fmt.Errorf("the server at %s is not a coordinator of the token's cluster, so %s: %w", address, unsent, err)}
}
