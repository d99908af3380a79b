package prepare

import (
	"cmp"
	"context"
	"os"
	"path/filepath"

	"convoy/internal/data/fetch"
	"convoy/internal/lists"
	"convoy/internal/system/failure"
	"convoy/job"
)

// Fetchable lists the sets that can be fetched. Tests replace it.
var Fetchable = fetch.Sets

// DatasetsVariable names the folder for fetched sets.
const DatasetsVariable = "CONVOY_DATASETS"

// FetchNames returns the names of the sets that can be fetched.
func FetchNames() []string {
	return lists.Map(Fetchable(), func(s fetch.Set) string { return s.Name })
}

// FetchedDir returns the default folder for a fetched set.
func FetchedDir(name string) (string, error) {
	if dir := os.Getenv(DatasetsVariable); dir != "" {
		dir, err := filepath.Abs(dir)
		return filepath.Join(dir, name), err
	}
	dir, err := os.UserCacheDir()
	if err != nil {
		return "", failure.Usagef("no default folder for data sets (%w): name one with -o or the variable %s", err, DatasetsVariable)
	}
	return filepath.Join(dir, "convoy", "datasets", name), nil
}

// Fetched returns the folder of a set that was fetched.
func Fetched(name string) (dir string, found bool) {
	set, found := fetch.Find(Fetchable(), name)
	if !found {
		return "", false
	}
	dir, err := FetchedDir(set.Name)
	return dir, err == nil && set.Have(dir)
}

// fetch offers to download a published set, and stores its name and folder in d.
func (o Opener) fetch(ctx context.Context, set fetch.Set, d *job.Source) error {
	dir, err := FetchedDir(set.Name)
	fetched := false
	if err == nil && o.Fetch != nil {
		fetched, err = o.Fetch(ctx, set.Name, dir)
	}
	if err = cmp.Or(err, ctx.Err()); err == nil && !fetched {
		err = failure.Usagef("data set %q is not here: fetch it with `coordinator data fetch %s`, or name the folder of its files with %s", set.Name, set.Name, o.dirSetting())
	}
	d.Name, d.Dir = set.Name, dir
	return err
}

func (o Opener) dirSetting() string { return cmp.Or(o.DirSetting, "data.dir in the job file") }
