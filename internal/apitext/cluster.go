package apitext

import (
	"convoy/api"
	"convoy/internal/text"
)

// FaultTolerance says how many more failures of coordinators a cluster survives. It returns "" if the
// status does not tell.
func FaultTolerance(s *api.ClusterStatus) string {
	switch n := s.GetSurvivableFailures(); {
	case s.GetLeader() == "":
		return "no job can run until a majority of the coordinators run and reach each other"
	case s.SurvivableFailures == nil:
		return ""
	case len(s.Replicas) == 1:
		return "the cluster stops if its only coordinator fails"
	case n == 0:
		return "the cluster stops if one more coordinator fails"
	default:
		return "the cluster survives the failure of " + text.NumberOf(int(n), "coordinator")
	}
}
