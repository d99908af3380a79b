package coordinator

import (
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/tap"

	"convoy/api"
)

func TestCallersOfOldReleases(t *testing.T) {
	for _, c := range []struct {
		agent, method string
		refused       bool
	}{
		{"grpc-go/1.85.0", api.Jobs_Submit_FullMethodName, true}, // release 7
		{"grpc-go/1.85.0", api.Replicas_Held_FullMethodName, false},
		{"grpc-go/1.86.0", api.Jobs_Submit_FullMethodName, false}, // release 8
		{"convoy/9 grpc-go/" + grpc.Version, api.Jobs_Submit_FullMethodName, false},
		{"grpc-go/1.70.0", api.Jobs_Submit_FullMethodName, false}, // another program's generated client
		{"grpc-python/1.60.0", api.Jobs_Submit_FullMethodName, false},
	} {
		err := checkCallerRelease(&tap.Info{FullMethodName: c.method, Header: metadata.Pairs("user-agent", c.agent)})
		if (err != nil) != c.refused {
			t.Errorf("%s calls %s: %v, want a refusal: %v", c.agent, c.method, err, c.refused)
		}
	}
}
