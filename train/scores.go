package train

import (
	"convoy/internal/cluster/compute"
	"convoy/internal/formats/rundir"
	"convoy/internal/numeric/floats"
	"convoy/internal/system/host"
	"convoy/internal/system/platform"
)

func newScores() *compute.EvaluationOutputCache {
	return compute.NewEvaluationOutputCache(min(64<<20, host.Memory()/128))
}

// keepScores writes the outputs of the jobs' last evaluations, which spare reports and the web UI an
// evaluation of their own.
func (s *session) keepScores() {
	for of, scores := range s.scores.OutputsOfCompleteSplits() {
		if !rundir.IsFold(of.JobID) {
			_ = platform.WriteFile(rundir.Scores(rundir.Job(s.Dir, of.JobID), of.Split), floats.Bytes(scores), 0o666) // it is only a cache
		}
	}
}
