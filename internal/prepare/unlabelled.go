package prepare

import (
	"cmp"
	"context"
	"errors"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/system/failure"
	"convoy/internal/system/objects"
	"convoy/internal/text"
	"convoy/job"
)

const unlabelledKey = "data.unlabelled_dir"

// locateUnlabelled stores in f a path for its unlabelled images that does not depend on the working directory.
func locateUnlabelled(f *job.File) error {
	given := f.Data.UnlabelledDir
	if given == "" {
		return nil
	}
	if address := Expanded(given); objects.IsAddress(address) {
		at, err := objects.Parse(address)
		f.Data.UnlabelledDir = at.String()
		return err // f.Errorf would quote a password
	}
	path, err := findPath(f, given, unlabelledKey)
	if err != nil {
		return failure.Usage(f.Errorf(unlabelledKey, "%w: name the folder that holds the unlabelled images", err))
	}
	f.Data.UnlabelledDir = path
	return nil
}

// withUnlabelled adds the unlabelled images of f to a set whose splits are final. The result replaces labelled.
func (o Opener) withUnlabelled(ctx context.Context, f *job.File, labelled *data.Set) (*data.Set, error) {
	if f.Data.UnlabelledDir == "" {
		return labelled, nil
	}
	defer o.endProgress()
	options := data.Options{Background: optionsOf(*f).Background, Recorded: !keepsGroupsOut(*f), Rules: f.DataRules(), Scratch: o.scratch(), PhotoCache: o.PhotoCache, Progress: o.progress()}
	set, unreadable, err := data.WithUnlabelled(ctx, labelled, f.Data.UnlabelledDir, options)
	if err != nil {
		return nil, cmp.Or(ctx.Err(), failure.Usage(errors.Join(f.Errorf(unlabelledKey, "%w", err), labelled.Close())))
	}
	if n := len(unreadable); n > 0 {
		unread := notice.Cautionf("unreadable_unlabelled", "left out %s that cannot be read: %s", text.NumberOf(n, "unlabelled file"), lists.First(unreadable, 3))
		o.tell(unread.DetailIf(f.Data.SkipBroken)) // LeftOut counts them then
	}
	if set.Place == "" && o.readsInPlace(labelled) {
		core.Tell(set, notice.Notef("copied_set", "with unlabelled images, %s is copied and cannot be read in place", labelled.Manifest.Name))
	}
	if set.Leaks.Unlabelled.KeptOut > 0 { // otherwise older coordinators can read the job file
		f.Data.Copies = job.CopiesGroups
	}
	f.Data.Name = set.Manifest.Name
	if f.Data.SkipBroken {
		set.LeftOut = append(set.LeftOut, core.UnreadableUnlabelled(set, unreadable)...)
	}
	return set, nil
}

// keepsGroupsOut reports whether a job keeps out the unlabelled images of its held-out groups. A run whose job
// file does not say so has trained on any that there were, and must keep its digest.
func keepsGroupsOut(f job.File) bool {
	return f.Data.Copies == job.CopiesGroups || f.Data.Copies != job.CopiesIgnore && !f.Recorded()
}

// readsInPlace reports whether a job would read an imported set where it lies.
func (o Opener) readsInPlace(set *data.Set) bool {
	return objects.IsAddress(set.Place) || set.Place != "" && o.ClusterData
}

// builtinName returns the built-in set's own name if d has that of a set which a job made of it.
func builtinName(d job.Source) string {
	divided := d.Name == core.DigitsWithVal && d.Validation != 0 && d.Validation != job.ValidationAuto
	if d.Dir == "" && (divided || d.Name == core.DigitsInFolds || d.Name == core.DigitsWithUnlabelled && d.UnlabelledDir != "") {
		return data.Digits().Manifest.Name
	}
	return d.Name
}
