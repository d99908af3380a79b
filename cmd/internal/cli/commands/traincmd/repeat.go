package traincmd

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli/inputs"
	"convoy/digest"
	"convoy/internal/data/formats"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/corrections"
	"convoy/internal/formats/rundir"
	"convoy/internal/lists"
	"convoy/internal/prepare"
	"convoy/internal/runs"
	"convoy/internal/system/bounded"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/job"
	"convoy/train"
)

// request is what a distributed command asks for. Repeating it continues the run in its folder.
type request struct {
	// mark is the same for the same settings. It spares a repeated command the import of its data.
	mark string
	// Without a job or a sweep, the command continues another run.
	file  *job.File
	sweep *job.Sweep
	// sameData says that a run on other images differs, although its settings are the same.
	sameData bool
	// anyPlace says that the images may be in another folder than the run's record names, if they are the
	// same images. The run's folder must have their manifest, as it does once training has begun.
	anyPlace bool
	// overrides are the settings that accompany --resume in a request without a mark.
	overrides []string
}

// markFile returns the file with the mark of the request that a run answers.
func markFile(dir string) string { return filepath.Join(dir, rundir.Tasks, "request") }

// request reads the files that the flags name.
func (f *trainFlags) request() (r request, err error) {
	if f.out == "" && f.distributed {
		return request{overrides: f.job.Overrides()}, nil // in the task that trains, --resume checks them itself
	}
	given := slices.Concat([]string{f.resume}, lists.Map(f.job.Overrides(), withoutDetails))
	for _, path := range []string{f.job.File, f.sweep} {
		text, _ := job.ReadSource(path) // reading it as a job says what is wrong
		given = append(given, path, string(text))
	}
	r.mark = digest.Of(fmt.Appendf(nil, "%q", given)).String()
	switch {
	case f.resume != "":
	case f.sweep != "":
		r.sweep = new(job.Sweep)
		*r.sweep, err = f.job.ReadSweep(f.sweep)
	default:
		r.file = new(job.File)
		*r.file, err = f.job.Read()
	}
	return r, err
}

// details is the part of the name of Python's file that does not follow from its images and labels.
var details = regexp.MustCompile(`\.[0-9a-f]{8}(\.convoy-examples)`)

func withoutDetails(override string) string { return details.ReplaceAllString(override, "$1") }

// checkWorkers returns an error if a new run would wait for ever.
func (r request) checkWorkers(dir string, workers int) error {
	if r.file != nil && r.file.Workers.Min > workers && !runs.Resumable(dir) {
		return failure.Usagef("the job asks for at least %d workers (workers.min), and the tasks have %d: start more tasks, or lower it", r.file.Workers.Min, workers)
	}
	return nil
}

// repeats reports whether dir has the run that is asked for, and returns an error if it has another.
func (r request) repeats(ctx context.Context, c *cobra.Command, dir string) (bool, error) {
	path := markFile(dir)
	repeats := runs.Resumable(dir)
	if last, _ := bounded.ReadFile(path, bounded.Small); repeats && (r.mark == "" || r.mark == string(last)) { // a run of plain `train` has none
		return true, nil
	}
	if repeats {
		differences, err := r.differences(ctx, c, dir)
		if err != nil {
			return false, err
		}
		if len(differences) > 0 {
			return false, failure.Usagef("%s has a run with other settings (%s): repeat its command, continue it with `%s`, or give --out another folder",
				platform.Quote(dir), strings.Join(differences, "; "), platform.Coordinator("train", "--distributed", "--resume", dir))
		}
	}
	return repeats, platform.WriteFile(path, []byte(r.mark), 0o600)
}

// checkJoined returns an error unless the run that another task trains in dir is the one that is asked for.
// Tasks usually have the same mark. Otherwise their commands may still mean the same run, for example if
// each node has its copy of the images in another folder.
func (r request) checkJoined(ctx context.Context, c *cobra.Command, dir string) error {
	var differences []string
	var err error
	switch owners, _ := bounded.ReadFile(markFile(dir), bounded.Small); r.mark {
	case "":
		differences, err = overriddenSettings(dir, r.overrides)
	case string(owners):
	default:
		r.anyPlace = true
		differences, err = r.differences(ctx, c, dir)
	}
	if err != nil || len(differences) == 0 {
		return err
	}
	return failure.Usagef("the tasks have different settings: the run in %s follows the command of another task (%s): give all tasks the same command, and each run its own --out",
		platform.Quote(dir), strings.Join(differences, "; "))
}

// overriddenSettings names the settings of the run in dir that overrides would change. Its data may have moved.
func overriddenSettings(dir string, overrides []string) ([]string, error) {
	switch {
	case len(overrides) == 0:
		return nil, nil
	case rundir.IsSweep(dir):
		return []string{"it is a sweep, which --resume continues with its own settings"}, nil
	}
	recorded, err := prepare.ReadJobFile(filepath.Join(dir, rundir.JobFile), nil)
	if err != nil {
		return nil, err
	}
	asked := recorded
	for _, override := range overrides {
		if err := asked.Set(override); err != nil {
			return nil, failure.Usage(err)
		}
	}
	asked.Data.Name, asked.Data.Dir = recorded.Data.Name, recorded.Data.Dir // either can name the new place
	return fileDifferences("", asked, recorded), nil
}

// differences completes the request as for a new run, and compares that with the folder's record.
func (r request) differences(ctx context.Context, c *cobra.Command, dir string) ([]string, error) {
	opener := inputs.Opener(c, nil)
	opener.Scratch, opener.Notify, opener.Trouble = dir, nil, nil
	switch isSweep := rundir.IsSweep(dir); {
	case r.file != nil && !isSweep:
		recorded, err := prepare.ReadJobFile(filepath.Join(dir, rundir.JobFile), nil)
		if err != nil {
			return nil, err
		}
		asked, err := opener.Job(ctx, *r.file)
		if err != nil {
			return nil, err
		}
		defer asked.Close()
		if r.anyPlace {
			asked.File.Data.Dir = recorded.Data.Dir
		}
		asksNoDecisions := asked.File.StopAfter == 0 && len(asked.File.Schedule.Changes) == 0
		if asksNoDecisions && train.EpochBodyOf(ctx) != nil { // the same loop has made those of the record
			asked.File.Schedule.Changes, asked.File.StopAfter = recorded.Schedule.Changes, recorded.StopAfter
		}
		if list := fileDifferences("", asked.File, recorded); len(list) > 0 {
			return list, nil
		}
		return r.dataDifferences(ctx, asked.Recipe, dir), nil
	case r.sweep != nil && isSweep:
		return r.sweepDifferences(ctx, opener, dir)
	case isSweep:
		return []string{"it is a sweep"}, nil
	}
	return []string{"it was started by another kind of command"}, nil
}

func (r request) sweepDifferences(ctx context.Context, opener prepare.Opener, dir string) ([]string, error) {
	plan, err := runs.ReadSweepPlan(dir)
	if err != nil {
		return nil, err
	}
	recorded, err := plan.Sweep(dir)
	if err != nil {
		return nil, err
	}
	if len(recorded.Trials) != len(r.sweep.Trials) {
		return []string{fmt.Sprintf("it has %d trials, not %d", len(recorded.Trials), len(r.sweep.Trials))}, nil
	}
	asked, err := opener.Sweep(ctx, *r.sweep)
	if err != nil {
		return nil, err
	}
	defer asked.Close()
	if asked.Metric != recorded.Metric || !slices.Equal(asked.Rungs, recorded.Rungs) {
		return []string{"it compares its trials in another way"}, nil
	}
	for i, j := range asked.Jobs {
		if r.anyPlace {
			j.File.Data.Dir = recorded.Trials[i].File.Data.Dir
		}
		if list := fileDifferences(fmt.Sprintf("in trial %d, ", i+1), j.File, recorded.Trials[i].File); len(list) > 0 {
			return list, nil
		}
	}
	return r.dataDifferences(ctx, asked.Jobs[0].Recipe, runs.TrialFolder(dir, 1, len(asked.Jobs))), nil
}

// dataDifferences compares a recipe with that of the run in dir. A run that has not begun has none.
func (r request) dataDifferences(ctx context.Context, asked job.Recipe, dir string) []string {
	if r.anyPlace {
		if m, _ := scoring.ManifestAround(dir, asked.Data); m == nil {
			return []string{"it has other images or labels"}
		}
	}
	if !r.sameData {
		return nil
	}
	s, _ := runs.Open(dir).Status(ctx)
	if trained, err := job.ParseRecipe([]byte(s.GetRecipe())); err == nil && trained.Data.Manifest != asked.Data.Manifest {
		return []string{"the images or their labels have changed"}
	}
	return nil
}

// fileDifferences names the first few, since one setting can change many defaults.
func fileDifferences(prefix string, asked, recorded job.File) (list []string) {
	if a, r := &asked.Weights, recorded.Weights; a.Loaded.Digest == r.Loaded.Digest { // the same weights may lie elsewhere
		a.From, a.Loaded = r.From, r.Loaded
	}
	if a, r := &asked.Data, recorded.Data; formats.IsFromPython(a.Dir) && formats.IsFromPython(r.Dir) && a.Name == r.Name {
		a.Dir = r.Dir                                                          // Python names a set after its examples, and its file also after their other columns
		if a.Table.GroupColumn == job.TableNone && r.Table.GroupColumn == "" { // which only silences a caution
			a.Table.GroupColumn = ""
		}
	}
	if corrections.SameChanges(asked.Data.Corrected, recorded.Data.Corrected) { // the sets' digests show whether the splits differ
		asked.Data.Corrected = recorded.Data.Corrected
	}
	for _, d := range job.FileDifferences(asked, recorded) {
		list = append(list, fmt.Sprintf("%s%s is %s, not %s", prefix, d.Key, cmp.Or(d.B, "left out"), cmp.Or(d.A, "left out")))
	}
	return list[:min(len(list), 4)]
}
