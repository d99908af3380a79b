package client

import (
	"context"
	"errors"
	"sync"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/status"

	"convoy/internal/cluster/rpc"
)

// ErrOtherCluster is an UnreachableError of a client with OneCluster, if a coordinator of another
// cluster has refused the call.
var ErrOtherCluster = errors.New("another cluster answers")

// identity says which cluster a client has met. With pins it adds that to each call.
type identity struct {
	pins bool

	mu  sync.Mutex
	uid string
}

// Identity returns the identity of the cluster as the client has last heard it, or that of its
// Options.
func (c *Client) Identity() string { return c.identity.get() }

func (id *identity) get() string {
	id.mu.Lock()
	defer id.mu.Unlock()
	return id.uid
}

// accept takes the identity in an answer, and reports whether the answer is from the client's cluster.
func (id *identity) accept(uid string) bool {
	id.mu.Lock()
	defer id.mu.Unlock()
	if id.pins && id.uid != "" && !rpc.IsSameOrLaterGeneration(uid, id.uid) {
		return false
	}
	id.uid = uid
	return true
}

func (id *identity) RequireTransportSecurity() bool { return false }

func (id *identity) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	if uid := id.get(); id.pins && uid != "" {
		return map[string]string{rpc.ClusterIDMetadataKey: uid}, nil
	}
	return nil, nil
}

// otherCluster reports whether a coordinator has refused a call because of the identity in it.
func otherCluster(err error) bool {
	for _, detail := range status.Convert(err).Details() {
		if info, is := detail.(*errdetails.ErrorInfo); is && info.Reason == rpc.WrongClusterReason {
			return true
		}
	}
	return false
}
