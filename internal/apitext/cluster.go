package apitext

import (
	"fmt"

	"convoy/api"
)

// FaultTolerance says how many more failures of coordinators a cluster survives. It returns "" if the
// status does not tell, as without a leader.
func FaultTolerance(s *api.ClusterStatus) string {
	switch n := s.GetSurvivableFailures(); {
	case s.SurvivableFailures == nil:
		return ""
	case len(s.Replicas) == 1:
		return "the cluster stops if its only coordinator fails"
	case n == 0:
		return "the cluster stops if one more coordinator fails"
	case n == 1:
		return "the cluster survives the failure of 1 coordinator"
	default:
		return fmt.Sprintf("the cluster survives the failure of %d coordinators", n)
	}
}
