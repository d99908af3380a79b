package prepare

import (
	"context"
	"errors"
	"fmt"

	"convoy/api"
	"convoy/data"
	"convoy/internal/apitext"
	"convoy/internal/data/core"
	"convoy/internal/prepare/resolve"
	"convoy/internal/system/failure"
	"convoy/job"
)

// A Form is a job file that a visitor of the web UI has typed. Its text alone chooses the data set and the splits.
type Form struct {
	File job.File
	// Sets are those of the cluster, which has them in Store.
	Sets  HeldSets
	Store Store
	// Repeats is the job whose file the visitor has edited, or nil. While the text names that job's data set, it means
	// the same version.
	Repeats *api.JobStatus
}

// Form is ForVisitor for the data set that the file names.
func (o Opener) Form(ctx context.Context, form Form) (Job, error) {
	f, set, err := form.open(ctx)
	if err != nil {
		return Job{}, failure.Usage(err)
	}
	j, err := o.ForVisitor(ctx, f, set)
	if errors.Is(err, resolve.ErrOtherWeights) && form.File.Weights.Loaded != (job.Loaded{}) {
		form.File.Weights.Loaded = job.Loaded{} // it only records what the earlier job has loaded
		return o.Form(ctx, form)
	}
	return j, err
}

const chooseOrUpload = "choose a data set from the list, or upload yours with `coordinator job submit`"

// open returns the file's data set, and the file with the set's own name.
func (form Form) open(ctx context.Context) (f job.File, set *data.Set, err error) {
	f = form.File
	earlier, manifest := form.earlierData()
	var held *api.SetUsage
	if f.Data.Name == earlier.Name {
		held = form.Sets.Like(manifest, f.Data)
	}
	if held.GetUnreadable() {
		held = nil
	}
	switch inherited := readsAlike(f.Data, earlier); {
	case inherited && held == nil: // those keys describe the files of another set
		f.Data = divisionKeys(f.Data)
	case inherited:
	case f.Data.Dir != "":
		return f, nil, f.Errorf("data.dir", "the page reads no folders, so it can neither open this one nor change how it is read: %s", chooseOrUpload)
	case f.Data.TestSplit != "":
		return f, nil, f.Errorf("data.test_split", "test_split needs a folder, because the cluster's data sets are already split: %s", chooseOrUpload)
	}
	if core.Builtin(f.Data.Name) || isDividedDigits(f.Data.Name) && (held == nil || !isDividedAs(held, f.Data)) {
		f.Data.Name = job.BuiltinDataSet
		return f, data.Digits(), nil
	}
	if held == nil {
		if held, err = onlySet(form.Sets.Meant(f.Data), f.Data.Name); err != nil {
			return f, nil, f.Errorf("data.name", "%w: %s", err, chooseOrUpload)
		}
	}
	if set, err = HeldSet(ctx, form.Store, held); err != nil {
		return f, nil, err
	}
	f.Data.Name = held.Name
	// Without a share, a job takes the split that its set has. But a visitor who has deleted the share wants none.
	asksForSplit := f.Data.Validation != job.ValidationAuto || earlier.Validation > 0
	if asksForSplit && f.Data.Validation != job.Validation(held.ValidationShare) {
		set, err = core.WithoutValAside(ctx, set, data.Options{Rules: f.DataRules()})
	}
	return f, set, err
}

// earlierData returns the data keys of the repeated job, and the digest of its set. Both are zero if there is none.
func (form Form) earlierData() (job.Source, string) {
	f, errFile := job.Parse([]byte(form.Repeats.GetJobFile()), "the earlier job's file")
	r, errRecipe := job.ParseRecipe([]byte(form.Repeats.GetRecipe()))
	if errFile != nil || errRecipe != nil {
		return job.Source{}, ""
	}
	return f.Data, r.Data.Manifest
}

// divisionKeys returns the keys of d that name a data set and divide it, which is all that a stored set can follow.
func divisionKeys(d job.Source) job.Source {
	return job.Source{Name: d.Name, Window: d.Window, Folds: d.Folds, Validation: d.Validation, Copies: d.Copies, Rules: d.Rules}
}

// readsAlike reports whether typed has kept the other keys of earlier, except that it may have lost the folder.
func readsAlike(typed, earlier job.Source) bool {
	if typed.Dir == "" {
		earlier.Dir = ""
	}
	earlier.Name, earlier.Window, earlier.Folds = typed.Name, typed.Window, typed.Folds
	earlier.Validation, earlier.Copies, earlier.Rules = typed.Validation, typed.Copies, typed.Rules
	return typed == earlier
}

// onlySet returns the one of the sets that a name means, if the visitor may use it.
func onlySet(meant HeldSets, name string) (*api.SetUsage, error) {
	switch {
	case len(meant) == 0:
		return nil, fmt.Errorf("the cluster has no data set %.40q", name)
	case meant[0].Unreadable:
		return nil, fmt.Errorf("the data set %.40q belongs to another user", name)
	case len(meant) > 1:
		return nil, fmt.Errorf("the cluster has %d data sets named %.40q, %s", len(meant), name, apitext.FormatSetVersions(meant))
	}
	return meant[0], nil
}
