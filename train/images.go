package train

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"convoy/internal/formats/rundir"
	"convoy/internal/prepare"
	"convoy/internal/system/platform"
)

// keepImages writes the list of a job's images. The built-in set gets none: it has no files, and all its
// examples would have to be drawn before the first step.
func keepImages(ctx context.Context, path string, j prepare.Job) error {
	if j.Set.Manifest.Builtin() {
		return nil
	}
	err := os.MkdirAll(filepath.Dir(path), 0o777)
	if err == nil {
		err = platform.Replace(path, 0o666, func(f *os.File) error { return j.WriteImages(ctx, f) })
	}
	if err != nil {
		return fmt.Errorf("list the images in %s: %w", platform.Quote(path), err)
	}
	return nil
}

// A trial gets its folder when its sweep has ended, long after the data sets were closed. Until then its list
// waits in the sweep's folder.
func waitingImages(dir string, trial int) string {
	return filepath.Join(dir, rundir.Data, "images", fmt.Sprint(trial))
}

// keepTrialImages writes the lists of a sweep's trials. Those with one set share a file.
func keepTrialImages(ctx context.Context, dir string, jobs []prepare.Job) (err error) {
	for i := 0; i < len(jobs) && err == nil; i++ {
		first := slices.IndexFunc(jobs, func(j prepare.Job) bool { return j.Set == jobs[i].Set })
		if first == i {
			err = keepImages(ctx, waitingImages(dir, i+1), jobs[i])
		} else {
			err = linkImages(waitingImages(dir, first+1), waitingImages(dir, i+1))
		}
	}
	return err
}

// linkImages does nothing without a list, as for the built-in set or a sweep of an earlier release.
func linkImages(from, to string) error {
	if !rundir.Exists(from) {
		return nil
	}
	return linkFile(from, to)
}
