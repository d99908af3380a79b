package train

import (
	"errors"
	"os"
	"path/filepath"

	"convoy/api"
	"convoy/internal/formats/rundir"
	"convoy/internal/runs"
	"convoy/job"
)

// endedTrial is what goes into a trial's folder.
type endedTrial struct {
	dir    string
	status *api.JobStatus
	result *Result // nil if the job did not finish
}

// results returns the trials of a sweep that has ended, or none if their folders are written.
func (s *sweepRun) results(c localCluster, r *api.SweepRecord) (all []endedTrial, err error) {
	if rundir.Exists(filepath.Join(s.Dir, rundir.Table)) {
		return nil, nil
	}
	for i, trial := range r.GetTrials() {
		t := endedTrial{dir: runs.TrialFolder(s.Dir, i+1, len(r.GetTrials()))}
		if t.status, err = c.Status(c.life, trial.GetJob()); err != nil {
			return nil, err
		}
		if t.status.GetPhase() == api.Phase_PHASE_FINISHED && i < len(s.plan.Trials) {
			finished := &run{session: s.session, about: s.plan.Trials[i].Data}
			if finished.file, err = job.Parse([]byte(t.status.GetJobFile()), "the sweep's log"); err != nil {
				return nil, err
			}
			if t.result, err = finished.result(c, t.dir, t.status); err != nil {
				return nil, err
			}
		}
		all = append(all, t)
	}
	return all, nil
}

// writeResults writes the trials' folders and the winner's files. The table comes last, so
// that --resume completes a folder without one.
func (s *sweepRun) writeResults(result *SweepResult, trials []endedTrial) error {
	r := result.Record
	for i, t := range trials {
		err := t.write(rundir.Job(s.Dir, t.status.GetJob()))
		if err == nil && t.result != nil {
			err = linkImages(waitingImages(s.Dir, i+1), filepath.Join(t.dir, rundir.Images))
		}
		if err == nil && i+1 == int(r.GetWinner()) {
			err = errors.Join(
				linkImages(waitingImages(s.Dir, i+1), filepath.Join(s.Dir, rundir.Images)),
				linkFile(filepath.Join(t.dir, rundir.Model), filepath.Join(s.Dir, rundir.Model)),
				runs.WriteRecord(s.Dir, []byte(t.status.GetJobFile())))
		}
		if err != nil {
			return err
		}
	}
	return runs.WriteJSONFile(filepath.Join(s.Dir, rundir.Table), runs.SweepOf(r, result.Rates, result.Cautions))
}

// write makes a folder that other commands read like that of a run. from is the job's folder in
// the sweep's cluster.
func (t endedTrial) write(from string) error {
	if err := os.MkdirAll(t.dir, 0o777); err != nil {
		return err
	}
	if err := runs.WriteRecord(t.dir, []byte(t.status.GetJobFile())); err != nil || t.result == nil {
		return err
	}
	to, last := rundir.Job(t.dir, t.status.GetJob()), int(t.status.GetCheckpointStep())
	links := [][2]string{
		{rundir.Ledger(from), rundir.Ledger(to)},
		{rundir.CheckpointAt(from, last), rundir.CheckpointAt(to, last)},
		{rundir.CheckpointAt(from, last), t.result.ModelFile},
	}
	if best := t.result.Best; best != nil {
		links = append(links, [2]string{rundir.CheckpointAt(from, int(t.status.GetBest().GetStep())), best.File})
	}
	for _, l := range links {
		if err := linkFile(l[0], l[1]); err != nil {
			return err
		}
	}
	return t.result.write(t.status)
}
