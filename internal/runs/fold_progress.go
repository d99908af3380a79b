package runs

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"convoy/api"
	"convoy/client"
	"convoy/internal/formats/rundir"
	"convoy/job"
)

// FoldJobs returns the statuses of the jobs that train a job's folds. There are none if the folds need no training
// of their own. A folder has only those that have saved a checkpoint.
func FoldJobs(ctx context.Context, from Reader, id string) (folds []*api.JobStatus, err error) {
	local := LocalRun(ctx, from, id)
	if local == nil {
		folds, _, err = from.Search(ctx, client.Query{Where: []string{"job=" + id + "-fold*"}, Limit: job.MaxFolds})
		return folds, err
	}
	for _, fold := range local.folder.foldFolders() {
		if now, err := fold.read(); err == nil {
			folds = append(folds, now.status)
		}
	}
	return folds, nil
}

// foldFolders returns the folds of a run that have started.
func (r *folder) foldFolders() (folds []*folder) {
	entries, _ := os.ReadDir(filepath.Join(r.home, rundir.Jobs)) // a run that has not started has none
	for _, e := range entries {
		if parent := rundir.FoldOf(e.Name()); parent != "" && (r.job == "" || parent == filepath.Base(r.job)) {
			dir := rundir.Job(r.home, e.Name())
			folds = append(folds, &folder{dir: dir, home: r.home, job: dir})
		}
	}
	return folds
}

// FoldProgress is the progress of a whole cross-validation: its folds, and the job of its final model.
type FoldProgress struct {
	Folds, Trained int
	Current        *api.JobStatus // the first fold that trains or was stopped midway; nil if there is none, or if the final model trains
	Number         int            // of that fold, from 1
	Done           float64        // share of the work, from 0 to 1
	Left           time.Duration  // 0 if it is unknown, or if nothing trains
}

// WithFolds returns the progress of the job s, which has count folds. folds is the result of FoldJobs.
//
// The unit of work is the training of the final model. A fold lacks the examples that it holds out, so it is less.
// The time left assumes that as many jobs as now will train at the same time, at their present speed.
func (m *WorkMeter) WithFolds(s *api.JobStatus, folds []*api.JobStatus, count int) FoldProgress {
	p := FoldProgress{Folds: max(count, len(folds))}
	foldWork := float64(p.Folds-1) / float64(p.Folds)
	total := 1 + float64(foldWork*float64(p.Folds))
	// The jobs that train need seconds for work. Those that have finished took tookSeconds for tookWork.
	var done, seconds, work, tookSeconds, tookWork, longest float64
	training := 0
	add := func(j *api.JobStatus, size float64) {
		share := m.Done(j)
		done += float64(size * share)
		if j.SecondsLeft > 0 {
			training++
			seconds, work, longest = seconds+j.SecondsLeft, work+float64(size*(1-share)), max(longest, j.SecondsLeft)
		}
	}
	add(s, 1)
	for _, fold := range folds {
		add(fold, foldWork)
		switch {
		case fold.Phase == api.Phase_PHASE_FINISHED:
			p.Trained++
			tookSeconds, tookWork = tookSeconds+time.Duration(fold.EndedUnixNanos-fold.StartedUnixNanos).Seconds(), tookWork+foldWork
		case p.Current != nil || s.SecondsLeft > 0:
		case fold.Phase.Running() || fold.Step > 0:
			p.Current = fold
			p.Number, _ = strconv.Atoi(strings.TrimPrefix(fold.Job, rundir.FoldOf(fold.Job)+"-fold"))
		}
	}
	p.Done = done / total
	const enoughWork = 0.05 // near its end, a job's own estimate says little about its speed
	if work < enoughWork && tookWork > 0 {
		seconds, work = tookSeconds, tookWork
	}
	if work > 0 && (training > 0 || p.Current.GetPhase().Running()) {
		secondsOneAtATime := (total - done) * seconds / work
		left := max(longest, secondsOneAtATime/float64(max(1, training)))
		p.Left = time.Duration(left * float64(time.Second))
	}
	return p
}
