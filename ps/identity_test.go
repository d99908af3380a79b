package ps

import (
	"testing"

	"convoy/internal/cluster/rpc"
)

func TestTheIdentityHoldsWhileTheLogIsReplayed(t *testing.T) {
	first, other := rpc.NewClusterID(), rpc.NewClusterID()
	recovered := rpc.NextGenerationID(first)
	for name, test := range map[string]struct {
		folder, logged, want string
		outranks             bool
	}{
		"a new folder":                       {"", first, first, true},
		"before the first entry":             {first, "", first, true},
		"before the entry of a recovery":     {recovered, first, recovered, false},
		"a recovery that crashed at its end": {first, recovered, recovered, true},
		"a recovery by an earlier release":   {other, first, other, true},
		"a run whose log has begun again":    {other, first, first, false},
	} {
		f := identityFile{overridesUIDInRaftLog: test.outranks}
		f.current.Store(&Identity{ClusterUID: test.folder})
		if got := f.clusterUID(test.logged); got != test.want {
			t.Errorf("%s: identity %q, want %q", name, got, test.want)
		}
	}
}
