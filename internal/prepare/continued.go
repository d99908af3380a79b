package prepare

import (
	"cmp"
	"context"
	"path/filepath"

	"convoy/data"
	"convoy/internal/formats/classnames"
	"convoy/internal/job/reading"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/job"
)

// ClassesOf returns the classes of a data set.
func ClassesOf(m data.Manifest) classnames.Classes {
	return classnames.Classes{Count: m.Classes, Names: m.ClassNames}
}

// OtherClasses returns the error for a job f that cannot continue the state of a run, because of a
// change of classes. It has the command that starts from that run's weights instead.
func OtherClasses(run string, f job.File, change classnames.Change) error {
	args := []string{"train", "--weights", run, "--data", cmp.Or(f.Data.Dir, f.Data.Name)}
	if f.Data.TestSplit != "" {
		args = append(args, "--test-split", f.Data.TestSplit)
	}
	if change.Kept() > 0 && change.Drops() { // the message names them
		args = append(args, "--drop-classes")
	}
	if f.Data.SkipBroken {
		args = append(args, "--skip-broken")
	}
	return failure.Usagef("the data set has other classes than %s (%s), whose state cannot be continued with them: start from its weights with `%s`",
		platform.Quote(run), change, platform.Coordinator(append(args, reading.Of(f.Data).Arguments()...)...))
}

// CheckStart returns an error if f is the job file of a run that continues another one, and the classes
// of m have other outputs than in that run. The state in its folder was arranged for the run's classes.
func CheckStart(ctx context.Context, f job.File, m data.Manifest) error {
	dir := filepath.Dir(f.At(""))
	was, err := runs.Open(dir).Manifest(ctx)
	if err != nil || was == nil { // a job file outside its run says nothing about classes
		return nil
	}
	if change := classnames.Compare(ClassesOf(*was), ClassesOf(m)); !change.InPlace() {
		return OtherClasses(dir, f, change)
	}
	return nil
}
