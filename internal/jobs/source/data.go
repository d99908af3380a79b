package source

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"convoy/data"
	"convoy/data/fetch"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/job"
)

// Data opens the data set of f, and stores its name and folder in f. If only a folder is
// given, the set is named after it. If only a name is given, it may be a folder's path.
// A large set is not in memory: check its Err after reading examples.
func (o Opener) Data(ctx context.Context, f *job.File) (*data.Set, error) {
	if err := chooseData(f); err != nil {
		return nil, err
	}
	if data.Builtin(f.Data.Name) && isDir(f.Data.Name) {
		o.note(fmt.Sprintf("%s is the built-in data set; the folder of that name here is ./%s", f.Data.Name, f.Data.Name))
	}
	if set, published := fetch.Find(Fetchable(), f.Data.Name); published && f.Data.Dir == "" {
		if err := o.fetch(ctx, set, &f.Data); err != nil {
			return nil, err
		}
	}
	settled := f.Errorf("data.test_split", "this data set has its own test examples: leave out the test split")
	if f.Data.Dir == "" {
		if f.Data.TestSplit != "" {
			return nil, failure.Usage(settled)
		}
		set, err := data.OpenWith(ctx, f.Data.Name, "", data.Options{})
		if err != nil {
			return nil, failure.Usage(f.Errorf("data.name", "%w; sets without a folder are digits, %s", err, strings.Join(FetchNames(), ", ")))
		}
		return set, nil
	}
	dir, err := locate(f)
	if err != nil {
		return nil, failure.Usage(f.Errorf("data.dir", "%w", err))
	}
	f.Data.Dir = dir
	switch {
	case f.Data.TestSplit != "" && data.IsImported(dir):
		return nil, failure.Usage(settled)
	case f.Data.Name == "" && data.IsImported(dir):
		if f.Data.Name, err = data.FolderName(dir); err != nil {
			return nil, failure.Usage(f.Errorf("data.dir", "%w", err))
		}
	default:
		if f.Data.Name == "" {
			f.Data.Name = data.DefaultName(dir, data.FormatAuto)
		}
		f.Data.Name = strings.NewReplacer(" ", "-", "_", "-").Replace(strings.ToLower(f.Data.Name)) // as in --data MNIST
	}
	set, err := data.Stream(ctx, f.Data.Name, dir, data.Options{TestSplit: f.Data.TestSplit, FitHeight: f.Input.Height, FitWidth: f.Input.Width, Scratch: o.scratch()})
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err != nil {
		return nil, failure.Usage(f.Errorf("data.dir", "%w", err))
	}
	return set, nil
}

// scratch returns the nearest folder around o.Scratch that exists.
func (o Opener) scratch() string {
	if o.Scratch == "" {
		return ""
	}
	dir := filepath.Clean(o.Scratch)
	for dir != filepath.Dir(dir) && !isDir(dir) {
		dir = filepath.Dir(dir)
	}
	return dir
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// Named opens a data set by its name, its folder or both, without a job file.
func (o Opener) Named(ctx context.Context, name, dir string) (*data.Set, error) {
	f := job.Default()
	f.Data = job.Source{Name: name, Dir: dir}
	return o.Data(ctx, &f)
}

// chooseData decides whether f names a built-in set, a fetched set or a folder.
func chooseData(f *job.File) error {
	d := &f.Data
	if name := strings.ToLower(d.Name); data.Builtin(name) {
		d.Name = name
	}
	switch {
	case d.Dir == "" && !data.Builtin(d.Name):
		named := *f
		named.Data.Dir = d.Name
		dir, err := locate(&named)
		fetchedTo, found := Fetched(d.Name)
		switch {
		case err == nil:
			d.Name, d.Dir = "", dir
		case found:
			d.Name, d.Dir = filepath.Base(fetchedTo), fetchedTo
		case strings.ContainsFunc(d.Name, func(r rune) bool { return r < 0x80 && os.IsPathSeparator(uint8(r)) }):
			return failure.Usage(f.Errorf("data.name", "%w", err))
		}
	case d.Dir != "" && data.Builtin(d.Name):
		if !f.Overridden("data.dir") || f.Overridden("data.name") {
			return failure.Usage(f.Errorf("data.dir", "data set %q is built in and has no folder: leave out its name to read %s, or leave out the folder", d.Name, platform.Quote(d.Dir)))
		}
		d.Name = "" // the folder on the command line replaces the job file's set
	}
	return nil
}

// locate finds the folder data.dir.
func locate(f *job.File) (string, error) {
	dir, err := findPath(f, f.Data.Dir, "data.dir", "data.name")
	if err != nil {
		return "", fmt.Errorf("%w: name the folder that holds the data set's files", err)
	}
	return dir, nil
}
