// Package source opens what a job file names: its data set and its weights.
package source

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/data"
	"convoy/data/fetch"
	"convoy/internal/cli"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/job"
)

// OpenData opens the data set of f, and stores its name and folder in f. If only a folder is
// given, the set is named after it. If only a name is given, it may be a folder's path.
// A large set is not in memory: check its Err after reading examples.
func OpenData(ctx context.Context, f *job.File) (*data.Set, error) {
	if err := chooseData(f); err != nil {
		return nil, err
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
	scratch, _ := ctx.Value(scratchKey{}).(string)
	set, err := data.Stream(ctx, f.Data.Name, dir, data.Options{TestSplit: f.Data.TestSplit, FitHeight: f.Input.Height, FitWidth: f.Input.Width, Scratch: scratch})
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err != nil {
		return nil, failure.Usage(f.Errorf("data.dir", "%w", err))
	}
	return set, nil
}

type scratchKey struct{}

// WithScratch makes openData unpack large sets on the disk of dir, which need not exist yet. The
// system's folder for temporary files may be small, or in memory.
func WithScratch(ctx context.Context, dir string) context.Context {
	dir = filepath.Clean(dir)
	for dir != filepath.Dir(dir) {
		if info, err := os.Stat(dir); err == nil && info.IsDir() {
			break
		}
		dir = filepath.Dir(dir)
	}
	return context.WithValue(ctx, scratchKey{}, dir)
}

// OpenNamed opens a data set by its name, its folder or both, without a job file.
func OpenNamed(ctx context.Context, name, dir string) (*data.Set, error) {
	f := job.Default()
	f.Data = job.Source{Name: name, Dir: dir}
	return OpenData(ctx, &f)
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

// OfferData offers to fetch the data set of f, if it is a published one that is not on this
// machine.
func OfferData(c *cobra.Command, f *job.File) error {
	if err := chooseData(f); err != nil {
		return err
	}
	if info, err := os.Stat(f.Data.Name); err == nil && info.IsDir() && data.Builtin(f.Data.Name) {
		cli.Note(c, fmt.Sprintf("%s is the built-in data set; the folder of that name here is ./%s", f.Data.Name, f.Data.Name))
	}
	set, published := fetch.Find(Fetchable(), f.Data.Name)
	if !published || f.Data.Dir != "" {
		return nil
	}
	dir, err := OfferFetch(c, set)
	f.Data.Name, f.Data.Dir = set.Name, dir
	return err
}

// locate finds the folder data.dir.
func locate(f *job.File) (string, error) {
	dir, err := findPath(f, f.Data.Dir, "data.dir", "data.name")
	if err != nil {
		return "", fmt.Errorf("%w: name the folder that holds the data set's files", err)
	}
	return dir, nil
}

// findPath finds the path that one of keys gives: relative to the working directory or, if a
// job file names it, to that file. It expands ~ and variables such as $HOME only if nothing
// has that literal name.
func findPath(f *job.File, path string, keys ...string) (string, error) {
	places := []string{path}
	if !slices.ContainsFunc(keys, f.Overridden) && !filepath.IsAbs(path) {
		places = append(places, filepath.Join(filepath.Dir(f.At("")), path))
	}
	if dir := Expanded(path); dir != path {
		places = append(places, dir)
	}
	var tried []string
	for _, p := range places {
		full, err := filepath.Abs(p)
		if err != nil {
			return "", err
		}
		if _, err := os.Stat(full); err == nil {
			return full, nil
		}
		if len(tried) == 0 || tried[len(tried)-1] != platform.Quote(full) {
			tried = append(tried, platform.Quote(full))
		}
	}
	return "", fmt.Errorf("there is no %s", strings.Join(tried, " and no "))
}

// Expanded expands a path as a shell does.
func Expanded(path string) string {
	if rest, ok := strings.CutPrefix(path, "~"); ok && (rest == "" || os.IsPathSeparator(rest[0])) {
		if home, err := os.UserHomeDir(); err == nil {
			path = home + rest
		}
	}
	return os.Expand(path, func(name string) string {
		if value, found := os.LookupEnv(name); found {
			return value
		}
		return "$" + name
	})
}

// unread replaces err if the user interrupted reading a data set.
func unread(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		return failure.Interruptedf("interrupted while the data set was read: nothing was written")
	}
	return err
}
