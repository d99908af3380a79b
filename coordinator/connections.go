package coordinator

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"convoy/api"
	"convoy/cluster/lineage"
	"convoy/cluster/rpc"
	"convoy/data/core"
	"convoy/keys"
)

// maxMessage limits a gRPC message in bytes. The longest one has a manifest.
const maxMessage = core.MaxManifestBytes + 1<<20

// connections keeps one connection to each coordinator.
type connections struct {
	dial func(ctx context.Context, address string) (net.Conn, error)
	keys *keys.Ring
	uid  func() string // of the cluster; nil means none

	mu     sync.Mutex
	conns  map[string]*grpc.ClientConn
	closed bool
}

// to returns the connection to an address. The first call dials it, and returns the error if
// that fails.
func (p *connections) to(address string) (grpc.ClientConnInterface, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, fmt.Errorf("connect to %s: this coordinator stops", address)
	}
	if c, ok := p.conns[address]; ok {
		return c, nil
	}
	c, err := rpc.Connect(address, p.keys, p.dial, grpc.WithPerRPCCredentials(p),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessage), grpc.MaxCallSendMsgSize(maxMessage)))
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", address, err)
	}
	if p.conns == nil {
		p.conns = make(map[string]*grpc.ClientConn)
	}
	p.conns[address] = c
	return c, nil
}

// GetRequestMetadata names the cluster in a call, so that no other one at a member's address takes its
// data. Held asks who is there.
func (p *connections) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	if call, _ := credentials.RequestInfoFromContext(ctx); p.uid == nil || call.Method == api.Replicas_Held_FullMethodName || p.uid() == "" {
		return nil, nil
	}
	return map[string]string{lineage.Header: p.uid()}, nil
}

func (p *connections) RequireTransportSecurity() bool { return false }

func (p *connections) close() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	var errs []error
	for _, c := range p.conns {
		errs = append(errs, c.Close())
	}
	p.conns = nil
	return errors.Join(errs...)
}
