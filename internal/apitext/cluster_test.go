package apitext

import (
	"strings"
	"testing"

	"convoy/api"
)

func TestFaultTolerance(t *testing.T) {
	three := make([]*api.ReplicaStatus, 3)
	for want, s := range map[string]*api.ClusterStatus{
		"no job can run":                {Replicas: three},
		"if its only coordinator fails": {Leader: "a", Replicas: three[:1], SurvivableFailures: new(uint32(0))},
		"if one more coordinator fails": {Leader: "a", Replicas: three, SurvivableFailures: new(uint32(0))},
		"the failure of 1 coordinator":  {Leader: "a", Replicas: three, SurvivableFailures: new(uint32(1))},
	} {
		if got := FaultTolerance(s); !strings.Contains(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
	if got := FaultTolerance(&api.ClusterStatus{Leader: "a", Replicas: three}); got != "" {
		t.Errorf("a leader that does not count gives %q", got)
	}
}
