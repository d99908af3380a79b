package train

import (
	"convoy/cluster/compute"
	"convoy/internal/formats/rundir"
	"convoy/internal/numeric/floats"
	"convoy/internal/system/host"
	"convoy/internal/system/platform"
)

func newScores() *compute.Scores { return compute.NewScores(min(64<<20, host.Memory()/128)) }

// keepScores writes the outputs of the jobs' last evaluations, which spare reports and the web UI an
// evaluation of their own.
func (s *session) keepScores() {
	for of, scores := range s.scores.Complete() {
		if !rundir.IsFold(of.Job) {
			_ = platform.WriteFile(rundir.Scores(rundir.Job(s.Dir, of.Job), of.Split), floats.Bytes(scores), 0o666) // it is only a cache
		}
	}
}
