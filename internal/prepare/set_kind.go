package prepare

import (
	"context"
	"encoding/hex"
	"slices"

	"convoy/data"
	"convoy/internal/data/fetch"
	"convoy/internal/data/formats"
	"convoy/internal/jobfacts"
	"convoy/internal/prepare/resolve"
	"convoy/internal/system/failure"
	"convoy/job"
)

// forItsData returns a job as the user has typed it, with the default model and weights for its kind of data set. It
// looks for the set only if a default depends on that. The error is then that of a set which does not exist, or of
// a job that does not suit it.
func (o Opener) forItsData(ctx context.Context, typed job.File) (job.File, error) {
	r := resolve.NewResolution(typed)
	r.Offer(jobfacts.NeedSetKind, func(r *resolve.Resolution) error {
		teaching, err := o.isTeachingSet(ctx, typed)
		r.Facts.SetKind = jobfacts.OwnImages
		if teaching {
			r.Facts.SetKind = jobfacts.TeachingSet
		}
		return err
	})
	if err := r.Resolve(); err != nil || r.Facts.SetKind == 0 {
		return typed, failure.Usage(err)
	}
	return r.File, failure.Usage(r.File.Check())
}

// isTeachingSet finds a job's data set as Opener.find does, but reads no image. It leaves most errors to that.
func (o Opener) isTeachingSet(ctx context.Context, f job.File) (bool, error) {
	if o.held != nil {
		return jobfacts.IsTeachingSet(o.held.Manifest.Name), nil
	}
	if err := chooseData(&f); err != nil {
		return false, err
	}
	name := f.Data.Name
	if _, fetchable := fetch.Find(Fetchable(), name); fetchable || jobfacts.IsTeachingSet(name) {
		return true, nil
	}
	switch {
	case f.Data.Dir != "":
		dir, err := locate(&f)
		if err != nil {
			return false, f.Errorf("data.dir", "%w%s", err, pathHint(f.Data.Dir))
		}
		return holdsTeachingSet(ctx, dir), nil
	case !o.ClusterData:
		return false, f.Errorf("data.name", "%w", o.unknownData(name, ""))
	case isDigestPrefix(name):
		held, _ := o.heldSets(ctx, job.Source{Name: name}) // opening the set reports the error
		return len(held) == 1 && jobfacts.IsTeachingSet(held[0].Name), nil
	}
	return false, nil
}

func isDigestPrefix(name string) bool {
	_, err := hex.DecodeString(name[:len(name)&^1])
	return len(name) >= leastDigits && err == nil
}

// holdsTeachingSet reports whether a folder or a file has the published files of a teaching set, or is such a set
// by its import, its format or its name. Image files are the user's own even in a folder that is named mnist.
func holdsTeachingSet(ctx context.Context, dir string) bool {
	if slices.ContainsFunc(Fetchable(), func(s fetch.Set) bool { return s.Have(dir) }) {
		return true
	}
	found, err := data.Identify(ctx, dir, data.FormatAuto)
	if err != nil || !jobfacts.IsTeachingSet(found.Name) {
		return false
	}
	if found.Imported {
		return true
	}
	format, _, _ := formats.Detect(ctx, dir, data.FormatAuto) // Identify has had no error
	return format != data.FormatFolder && format != data.FormatTable
}
