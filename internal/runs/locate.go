package runs

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"convoy/checkpoint"
	"convoy/internal/cluster/ledger"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/jsonout"
	"convoy/internal/formats/rundir"
	"convoy/internal/lists"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/job"
)

// runsDepth is how many levels below a folder runs are found.
const runsDepth = 3

// runOnDisk returns the run that a path means.
func (f *Finder) runOnDisk(ctx context.Context, name string) (Run, error) {
	path := filepath.Clean(name)
	run, err := folderAt(path)
	if err != nil {
		return nil, err
	}
	if run == nil {
		if run, err = f.onlyRun(ctx, path); err != nil {
			return nil, err
		}
	}
	run.note = f.Note
	return run, nil
}

// onlyRun returns the winner of the sweep in dir, or the only run below dir.
func (f *Finder) onlyRun(ctx context.Context, dir string) (*folder, error) {
	if !IsFolder(dir) { // a file of a sweep
		dir = filepath.Dir(dir)
	}
	if rundir.IsSweep(dir) {
		r, err := NewFolders(dir).Sweep(ctx, dir)
		if err != nil {
			return nil, err
		}
		winner, err := f.winner(r)
		return trialAt(winner), err
	}
	switch found := scan(ctx, dir).runs; len(found) {
	case 0:
		job, err := rundir.OnlyJob(dir) // the data folder of a coordinator
		return jobAt(job), failure.Usage(err)
	case 1:
		return found[0], nil
	default:
		return nil, failure.Usagef("%s has %d runs: name one of those that `%s` shows", platform.Quote(dir), len(found), platform.Coordinator("job", "list", platform.Operand(dir)))
	}
}

// folderAt returns the run that a clean path is or belongs to. It is nil for a sweep and its own
// files, and for any other folder.
func folderAt(path string) (*folder, error) {
	if trial := trialAt(path); trial != nil {
		return trial, nil
	}
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return nil, failure.Usagef("run %s: %w: name the folder of a run (see `coordinator train`), a .safetensors file or a ledger's file", platform.Quote(path), err)
	case !info.IsDir():
		return fileAt(path)
	case rundir.IsSweep(path):
		return nil, nil
	case MadeByTrain(path):
		return runAt(path), nil
	case rundir.Exists(rundir.Ledger(path)):
		return jobAt(path), nil
	case rundir.Exists(filepath.Join(path, rundir.Model)) && len(scan(context.Background(), path).runs) == 0: // a partial copy of a run
		return runAt(path), nil
	}
	return nil, nil
}

// fileAt returns the run of a checkpoint, a ledger or another file of a run.
func fileAt(path string) (*folder, error) {
	dir, name := filepath.Dir(path), filepath.Base(path)
	keeper := keeperOf(path)
	switch {
	case name == rundir.Model || name == rundir.Best:
	case keeper == "sweep":
		return nil, nil
	case keeper == "run":
		return folderAt(dir)
	case rundir.Exists(rundir.Ledger(dir)) && (path == rundir.Ledger(dir) || path == rundir.Events(dir)):
		return jobAt(dir), nil
	case ledger.IsLedgerFile(path):
		return &folder{dir: path, home: dir, file: path}, nil
	}
	run := &folder{dir: path, home: dir}
	if job := filepath.Dir(dir); dir == rundir.Checkpoints(job) && rundir.Exists(rundir.Ledger(job)) {
		run = jobAt(job)
	} else if keeper == "run" {
		run = cmp.Or(trialAt(dir), runAt(dir))
	}
	run.model = path
	return run, nil
}

// keeperOf returns the kind of folder, such as "run" or "sweep", that a file belongs to. It returns "" for the user's
// own files, and for the calibrated export: that may have other weights than its run's model, so naming it must not
// open the run.
func keeperOf(path string) string {
	if name := filepath.Base(path); name != rundir.Calibrated {
		return rundir.Keeper(filepath.Dir(path), name)
	}
	return ""
}

func runAt(dir string) *folder {
	job, _ := rundir.OnlyJob(dir) // there is none before the job starts
	return &folder{dir: dir, home: dir, job: job}
}

// jobAt returns the run of a folder with a ledger.
func jobAt(job string) *folder {
	home := rundir.Run(job)
	trials, _ := trialsIn(home) // most folders are not sweeps
	if i := slices.IndexFunc(trials, func(t *folder) bool { return t.job == job }); i >= 0 {
		return trials[i]
	}
	if !rundir.IsRun(home) || rundir.IsFold(filepath.Base(job)) || rundir.Job(home, filepath.Base(job)) != job {
		return &folder{dir: job, home: home, job: job}
	}
	return cmp.Or(trialAt(home), &folder{dir: home, home: home, job: job})
}

// trialsIn returns the trials in the folder of a sweep.
func trialsIn(dir string) (trials []*folder, err error) {
	plan, err := ReadSweepPlan(dir)
	if err != nil {
		return nil, err
	}
	for i := range plan.Trials {
		t := &folder{
			dir: TrialFolder(dir, i+1, len(plan.Trials)), home: dir, plan: &plan, number: i + 1,
			job: rundir.Job(dir, job.TrialID(plan.ID(), i+1, len(plan.Trials))),
		}
		if own := rundir.Job(t.dir, filepath.Base(t.job)); !rundir.Exists(t.job) && rundir.Exists(own) {
			t.job = own
		}
		trials = append(trials, t)
	}
	return trials, nil
}

// trialAt returns the trial that a clean path names, or nil.
func trialAt(dir string) *folder {
	trials, _ := trialsIn(filepath.Dir(dir)) // most folders are not in a sweep
	return lists.Find(trials, func(t *folder) bool { return t.dir == dir })
}

// hasRuns reports whether a path that exists is a run, a part of one, or a folder with some.
func hasRuns(path string) bool {
	if !IsFolder(path) {
		_, err := checkpoint.Recipe(path)
		return err == nil || ledger.IsLedgerFile(path) || keeperOf(path) != ""
	}
	found := scan(context.Background(), path)
	return len(found.runs)+len(found.damaged) > 0 || rundir.Exists(filepath.Join(path, rundir.Jobs)) || rundir.Exists(rundir.Ledger(path)) || rundir.Exists(filepath.Join(path, rundir.Model))
}

// A scanner collects the runs in and below folders.
type scanner struct {
	seen    map[[2]string]bool // by the real path of the home, and the trial
	runs    []*folder
	damaged []error
}

func newScanner() *scanner { return &scanner{seen: map[[2]string]bool{}} }

// scan returns the runs in and below a folder.
func scan(ctx context.Context, dir string) *scanner {
	s := newScanner()
	s.visit(ctx, dir, runsDepth)
	return s
}

// add collects the runs that a path means.
func (s *scanner) add(ctx context.Context, name string) error {
	path := filepath.Clean(name)
	switch run, err := folderAt(path); {
	case err != nil || run != nil && run.job == "" && !IsFolder(run.dir):
		return failure.Usagef("%s is not a folder: name the folder of a run, or one with runs in it", platform.Quote(path))
	case run != nil:
		s.take(run)
	case IsFolder(path):
		s.visit(ctx, path, runsDepth)
	default: // a file of a sweep
		s.visit(ctx, filepath.Dir(path), runsDepth)
	}
	return nil
}

func (s *scanner) visit(ctx context.Context, dir string, depth int) {
	if rundir.IsSweep(dir) {
		trials, err := trialsIn(dir)
		for _, trial := range trials {
			s.take(trial)
		}
		if !s.failed(dir, err) { // else the folders of its trials may still be whole
			return
		}
	} else if MadeByTrain(dir) {
		s.take(runAt(dir))
		return
	}
	if depth == 0 || ctx.Err() != nil {
		return
	}
	entries, err := os.ReadDir(dir)
	s.failed(dir, err)
	for _, e := range entries {
		if below := filepath.Join(dir, e.Name()); !e.Type().IsRegular() && !strings.HasPrefix(e.Name(), ".") && IsFolder(below) {
			s.visit(ctx, below, depth-1)
		}
	}
}

// failed records err unless it is nil.
func (s *scanner) failed(dir string, err error) bool {
	if err != nil {
		s.damaged = append(s.damaged, fmt.Errorf("%s is left out: %w", platform.Quote(dir), err))
	}
	return err != nil
}

// take adds a run, unless another path has led to it.
func (s *scanner) take(run *folder) {
	home, err := filepath.Abs(run.home)
	if err == nil {
		home, err = filepath.EvalSymlinks(home)
	}
	if id := [2]string{home, filepath.Base(run.job)}; !s.failed(run.dir, err) && !s.seen[id] {
		s.seen[id], s.runs = true, append(s.runs, run)
	}
}

// read adds the runs whose status can be read to a list, and puts the oldest first.
func (s *scanner) read(list []Listed) []Listed {
	for _, run := range s.runs {
		if now, err := run.read(); !s.failed(run.dir, err) {
			list = append(list, Listed{run, now.status})
		}
	}
	slices.SortStableFunc(list, func(a, b Listed) int { return cmp.Compare(a.Status.SubmittedUnixNanos, b.Status.SubmittedUnixNanos) })
	return list
}

// IsFolder reports whether a path leads to a folder.
func IsFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// MadeByTrain reports whether dir is a run, even a damaged one. A job.yaml is not enough,
// because users keep their own beside their runs.
func MadeByTrain(dir string) bool {
	has := func(name string) bool { return rundir.Exists(filepath.Join(dir, name)) }
	return has(rundir.JobFile) && (has(rundir.Result) || has(rundir.Raft) || has(rundir.About)) || has(rundir.About) && has(rundir.Raft)
}

// modified returns when a file was written, in Unix nanoseconds; 0 if there is none.
func modified(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.ModTime().UnixNano()
}

func Resumable(dir string) bool { return rundir.IsRun(dir) || rundir.IsSweep(dir) }

// ReadJSONFile names the file and the remedy if its content is damaged.
func ReadJSONFile(path string, into any) error {
	return explainDamage(path, platform.ReadJSON(path, into))
}

// explainDamage adds a remedy to an error of decoding a file. err may be nil.
func explainDamage(path string, err error) error {
	if err == nil || errors.As(err, new(*fs.PathError)) {
		return err
	}
	return fmt.Errorf("%s is damaged (%w): restore or remove it", path, err)
}

func WriteJSONFile(path string, v any) error {
	var b bytes.Buffer
	if err := jsonout.Write(&b, v); err != nil {
		return err
	}
	return platform.WriteFile(path, b.Bytes(), 0o666)
}

// WriteRecord writes the output of job.File.YAML as the job file of the run in dir, with the key
// that marks it as a record.
func WriteRecord(dir string, resolved []byte) error {
	return platform.WriteFile(filepath.Join(dir, rundir.JobFile), append([]byte("record: true\n"), resolved...), 0o666)
}

// Around returns the run whose folder has a network's file, such as its calibrated one, if the user has named only
// that file. For the file of a sweep, that is the trial which has trained it. Otherwise it returns named, which may be nil.
func Around(t *scoring.Network, named Run) Run {
	dir := filepath.Dir(t.File)
	namedAFolder := named != nil && IsFolder(named.ID())
	if namedAFolder || !IsFile(t.File) { // the File of a cluster's network is only its job's ID
		return named
	}
	trials, _ := trialsIn(dir) // most folders are not sweeps
	for _, trial := range trials {
		if recipe, err := trial.Recipe(); err == nil && bytes.Equal(recipe, t.Recipe.Canonical()) {
			return trial
		}
	}
	if rundir.IsRun(dir) && trials == nil {
		return cmp.Or(trialAt(dir), runAt(dir))
	}
	return named
}
