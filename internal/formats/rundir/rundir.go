// Package rundir defines the layout of a run's folder. `coordinator train` makes such a folder, and
// the data folder of `coordinator serve` has the same layout without the first eleven entries:
//
//	job.yaml                     the resolved job file; it makes a folder a run
//	data.json                    what the job is trained and tested on
//	flags.json                   the flags of the command that has started the run
//	notes.json                   all that was found and decided before the training
//	images.csv                   each image that was found, with its label and its split
//	labels.json                  tags and notes, once they were changed after the start
//	result.json                  what `train -o json` prints
//	model.safetensors            the last checkpoint of a finished job, with its calibration
//	best.safetensors             the checkpoint of its best epoch
//	held-out.json                the held-out predictions of a run with folds
//	log.jsonl                    the log of the process
//	cache/                       a copy of the shards, in folders of older releases
//	lock, identity.json          the process that owns the folder, and its cluster
//	raft/, raft.seal, snapshots/ Raft's log and snapshots
//	reserve                      space that `serve` releases when the disk is full
//	restoring, restored          the state from a backup, until the new cluster has begun
//	key/                         the key and the cluster's addresses, after --init, a token, --share or --distributed
//	authority/                   the cluster's certificate authority, after --init, --share or --distributed
//	tasks/                       where the tasks of --distributed meet, and their logs
//	data/                        the data sets, in a data.Store, and the indexes of their shards
//	features/                    a cache of the outputs of frozen layers
//	jobs/ID/ledger               the record of the job's steps
//	jobs/ID/events.log           what `job logs` prints
//	jobs/ID/measured.json        what the cautions of a finished run follow from
//	jobs/ID/held-out.json        the leader's cache of those predictions, without the names of files
//	jobs/ID/scores-test.f32      the outputs of a run's last evaluation, as float32; likewise scores-val.f32
//	jobs/ID/checkpoints/         step-000000120.safetensors and so on
//	jobs/ID-fold1/               the job of each fold, unless only the last layer trains
//
// The folder of a sweep has job.yaml, images.csv and model.safetensors of its winner, and also:
//
//	sweep-plan.json              the resolved trials; it makes a folder a sweep
//	sweep.json                   what `train --sweep -o json` prints
//	trial-01/                    each trial as the folder of a finished run
package rundir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
)

// Runs is the folder of the runs for which no folder is named.
const Runs = "runs"

// The entries of a run's folder.
const (
	JobFile   = "job.yaml"
	About     = "data.json"
	Notes     = "notes.json"
	Flags     = "flags.json"
	Images    = "images.csv"
	Labels    = "labels.json"
	Result    = "result.json"
	Model     = "model.safetensors"
	Best      = "best.safetensors"
	Log       = "log.jsonl"
	Cache     = "cache"
	Lock      = "lock"
	Identity  = "identity.json"
	Raft      = "raft"
	RaftSeal  = "raft.seal"
	Snapshots = "snapshots"
	Reserve   = "reserve"
	Restoring = "restoring"
	Restored  = "restored"
	Key       = "key"
	Authority = "authority"
	Tasks     = "tasks"
	Data      = "data"
	Features  = "features"
	Jobs      = "jobs"
	HeldOut   = "held-out.json"
	Plan      = "sweep-plan.json"
	Table     = "sweep.json"

	Calibrated = "calibrated.safetensors" // the export of the model that was last calibrated
)

// Report is the file that `train` leaves in a run's or a sweep's folder. It is the user's, unlike the entries
// above, so commands may replace it.
const Report = "report.html"

const (
	ledger      = "ledger"
	events      = "events.log"
	measured    = "measured.json"
	checkpoints = "checkpoints"
)

// Exists reports whether a path leads to a file or a folder.
func Exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// IsRun reports whether dir is the folder of a run that `coordinator train` made.
func IsRun(dir string) bool { return Exists(filepath.Join(dir, JobFile)) }

// IsSweep reports whether dir is a folder that `coordinator train --sweep` made.
func IsSweep(dir string) bool { return Exists(filepath.Join(dir, Plan)) }

// IsDistributed reports whether `coordinator train --distributed` has used dir. Its mark has a name
// that no user's folder has.
func IsDistributed(dir string) bool { return Exists(TasksMark(dir)) }

// TasksMark returns the folder in which the tasks of a distributed run claim dir.
func TasksMark(dir string) string { return filepath.Join(dir, Tasks, "convoy-claims") }

// LastState returns the file with the last state of a finished run, or run itself if it is a
// file; "" if there is none.
func LastState(run string) string {
	if info, err := os.Stat(run); err == nil && info.IsDir() {
		run = filepath.Join(run, Model)
	}
	if !Exists(run) {
		return ""
	}
	return run
}

// NewestState returns the model of a finished run, or else the newest checkpoint of its job, which
// may be "" before it starts. It returns "" if there is neither.
func NewestState(run, job string) string {
	if model := filepath.Join(run, Model); Exists(model) {
		return model
	}
	if list := ListCheckpoints(job); job != "" && len(list) > 0 {
		return list[len(list)-1].Path
	}
	return ""
}

// Models returns the model and the best checkpoint of a finished run, as far as they exist. With
// checkpoint.keep 1 it has no other checkpoints.
func Models(run string) []string {
	return slices.DeleteFunc([]string{filepath.Join(run, Model), filepath.Join(run, Best)}, func(path string) bool { return !Exists(path) })
}

// RunOf returns the folder of the run or the sweep that has a checkpoint as its model, as its best one, or in a
// job's folder. It returns "" for any other path.
func RunOf(checkpoint string) string {
	dir, name := filepath.Dir(checkpoint), filepath.Base(checkpoint)
	if job := filepath.Dir(dir); dir == Checkpoints(job) {
		dir = Run(job)
	} else if name != Model && name != Best {
		return ""
	}
	if Keeper(dir, Model) == "" {
		return ""
	}
	return dir
}

// FoldersSharingModels returns dir, which may be "", and then the folders that can have the same weights as it has:
// the trials of a sweep, or the sweep of a trial.
func FoldersSharingModels(dir string) []string {
	if dir == "" {
		return nil
	}
	dirs := []string{dir}
	if sweep := filepath.Join(dir, ".."); IsSweep(sweep) {
		return append(dirs, sweep)
	}
	if !IsSweep(dir) {
		return dirs
	}
	entries, _ := os.ReadDir(dir) // none if it cannot be read
	for _, e := range entries {
		if trial := filepath.Join(dir, e.Name()); IsRun(trial) {
			dirs = append(dirs, trial)
		}
	}
	return dirs
}

// Job returns the folder of a job. The functions below take it.
func Job(dir, id string) string { return filepath.Join(dir, Jobs, id) }

// Ledger returns the path of a job's ledger.
func Ledger(job string) string { return filepath.Join(job, ledger) }

// Events returns the path of a job's event log.
func Events(job string) string { return filepath.Join(job, events) }

// Measured returns the path of what a finished run's last evaluations have measured.
func Measured(job string) string { return filepath.Join(job, measured) }

// Scores returns the path of the network's outputs in a job's last evaluation of a split.
func Scores(job, split string) string { return filepath.Join(job, "scores-"+split+".f32") }

// HeldOutIn returns the path of the leader's copy of a job's held-out predictions.
func HeldOutIn(job string) string { return filepath.Join(job, HeldOut) }

var foldID = regexp.MustCompile(`-fold[0-9]+$`)

// IsFold reports whether an ID is that of a job that trains a fold of another one.
func IsFold(id string) bool { return FoldOf(id) != "" }

// FoldOf returns the ID of the job whose fold the job id trains, or "".
func FoldOf(id string) string {
	if at := foldID.FindStringIndex(id); at != nil {
		return id[:at[0]]
	}
	return ""
}

// Checkpoints returns the folder of a job's checkpoints.
func Checkpoints(job string) string { return filepath.Join(job, checkpoints) }

// Run returns the run's folder that a job's folder is in.
func Run(job string) string { return filepath.Join(job, "..", "..") }

// Checkpoint is a checkpoint's file.
type Checkpoint struct {
	Path string
	Step int
}

// CheckpointAt returns the path of a step's checkpoint.
func CheckpointAt(job string, step int) string {
	return filepath.Join(Checkpoints(job), fmt.Sprintf("step-%09d.safetensors", step))
}

// ListCheckpoints returns a job's checkpoints by step. There are none if the folder
// cannot be read.
func ListCheckpoints(job string) []Checkpoint {
	entries, err := os.ReadDir(Checkpoints(job))
	if err != nil {
		return nil
	}
	var list []Checkpoint
	for _, e := range entries {
		var step int
		_, err := fmt.Sscanf(e.Name(), "step-%d.safetensors", &step)
		if path := CheckpointAt(job, step); err == nil && e.Name() == filepath.Base(path) {
			list = append(list, Checkpoint{path, step})
		}
	}
	slices.SortFunc(list, func(a, b Checkpoint) int { return a.Step - b.Step })
	return list
}

// OnlyJob returns the folder of the one job in a run's folder, not counting its folds. run may also be the job's
// own folder.
func OnlyJob(run string) (string, error) {
	if Exists(Ledger(run)) {
		return run, nil
	}
	entries, err := os.ReadDir(filepath.Join(run, Jobs))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	var jobs []string
	for _, e := range entries {
		if e.IsDir() && !IsFold(e.Name()) {
			jobs = append(jobs, Job(run, e.Name()))
		}
	}
	switch len(jobs) {
	case 0:
		return "", fmt.Errorf("folder %s holds no run: name one that `coordinator train` made, or a .safetensors file", run)
	case 1:
		return jobs[0], nil
	}
	return "", fmt.Errorf("folder %s holds %d jobs: name one of their folders, for example %s", run, len(jobs), jobs[0])
}

var (
	// served are the entries of every folder, trained those that only runs and sweeps have.
	served  = []string{Lock, Identity, Raft, RaftSeal, Snapshots, Reserve, Restoring, Restored, Key, Authority, Data, Jobs}
	trained = []string{JobFile, About, Notes, Images, Labels, Result, Model, Best, Calibrated, Log, Cache, Tasks, HeldOut, Plan, Table}
)

// Keeper returns "run", "sweep" or "coordinator's data" if dir is such a folder and has, or will
// have, an entry of this name. Otherwise it returns "". Unlike IsRun it wants more than job.yaml,
// which users' own folders have too.
func Keeper(dir, entry string) string {
	if !slices.Contains(served, entry) && !slices.Contains(trained, entry) {
		return ""
	}
	has := func(names ...string) bool {
		return !slices.ContainsFunc(names, func(name string) bool { return !Exists(filepath.Join(dir, name)) })
	}
	cluster := has(Identity, Raft) || has(Identity, Lock) || has(Restoring, Lock) || has(Restored, Lock)
	switch {
	case IsSweep(dir):
		return "sweep"
	case IsRun(dir) && (cluster || has(About, Result) || hasLedger(dir)):
		return "run"
	case cluster && slices.Contains(served, entry):
		return "coordinator's data"
	}
	return ""
}

func hasLedger(dir string) bool {
	jobs, _ := os.ReadDir(filepath.Join(dir, Jobs)) // none if it cannot be read
	return slices.ContainsFunc(jobs, func(e os.DirEntry) bool { return Exists(Ledger(Job(dir, e.Name()))) })
}

// Shards returns the folder with the images of a run or a sweep.
func Shards(dir string) string { return filepath.Join(dir, Data, "shards") }

// DataAround returns the entries that hold the images and file names of the run or the sweep in which a path
// lies. Those who can read them can read the run's data. It returns none for a model outside its run.
func DataAround(path string) (entries []string) {
	const depth = 6 // of a checkpoint in a sweep's folder
	for range depth {
		if resolved, err := filepath.EvalSymlinks(path); err == nil {
			path = resolved
		}
		if Keeper(path, Jobs) != "" {
			entries = append(entries, filepath.Join(path, Images), filepath.Join(path, HeldOut), Shards(path))
		}
		path = filepath.Join(path, "..")
	}
	return slices.DeleteFunc(entries, func(entry string) bool {
		_, err := os.Stat(entry)
		return errors.Is(err, fs.ErrNotExist)
	})
}
