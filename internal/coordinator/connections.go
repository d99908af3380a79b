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
	"convoy/internal/cluster/rpc"
	"convoy/internal/data/core"
	"convoy/keys"
)

// maxGRPCMessageBytes limits the size of a gRPC message. The largest message carries a dataset's manifest,
// so the limit is the largest manifest plus 1 MiB for the other fields.
const maxGRPCMessageBytes = core.MaxManifestBytes + 1<<20

// connPool caches one gRPC client connection for each coordinator address. It is safe for concurrent
// use.
type connPool struct {
	dial       func(ctx context.Context, address string) (net.Conn, error)
	keyRing    *keys.Ring
	clusterUID func() string // returns the cluster's unique ID for call headers; may be nil

	mu             sync.Mutex // guards connsByAddress and closed
	connsByAddress map[string]*grpc.ClientConn
	closed         bool
}

// getConn returns the cached gRPC connection to an address. It creates the connection on first use.
func (p *connPool) getConn(address string) (grpc.ClientConnInterface, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, fmt.Errorf("connect to %s: this coordinator stops", address)
	}
	if c, ok := p.connsByAddress[address]; ok {
		return c, nil
	}
	c, err := rpc.NewClientConn(address, p.keyRing.Credentials(nil), p.dial, grpc.WithPerRPCCredentials(p),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxGRPCMessageBytes), grpc.MaxCallSendMsgSize(maxGRPCMessageBytes)))
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", address, err)
	}
	if p.connsByAddress == nil {
		p.connsByAddress = make(map[string]*grpc.ClientConn)
	}
	p.connsByAddress[address] = c
	return c, nil
}

// GetRequestMetadata adds the cluster's unique ID to each outgoing call. If a member's address has
// passed to a coordinator of another cluster, that coordinator then rejects the call and its data. The
// Held RPC carries no ID, because callers use it to find out which cluster runs at an address.
func (p *connPool) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	if call, _ := credentials.RequestInfoFromContext(ctx); p.clusterUID == nil || call.Method == api.Replicas_Held_FullMethodName || p.clusterUID() == "" {
		return nil, nil
	}
	return map[string]string{rpc.ClusterIDMetadataKey: p.clusterUID()}, nil
}

func (p *connPool) RequireTransportSecurity() bool { return false }

func (p *connPool) close() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	var errs []error
	for _, c := range p.connsByAddress {
		errs = append(errs, c.Close())
	}
	p.connsByAddress = nil
	return errors.Join(errs...)
}
