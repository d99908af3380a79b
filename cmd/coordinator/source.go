package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/data"
	"convoy/data/fetch"
	"convoy/internal/cli"
	"convoy/job"
)

// openData opens the data set of f, and stores its name and folder in f. If only a folder is
// given, the set is named after it. If only a name is given, it may be a folder's path.
// A large set is not in memory: check its Err after reading examples.
func openData(ctx context.Context, f *job.File) (*data.Set, error) {
	if err := chooseData(f); err != nil {
		return nil, err
	}
	settled := f.Errorf("data.test_split", "this data set has its own test examples: leave out the test split")
	if f.Data.Dir == "" {
		if f.Data.TestSplit != "" {
			return nil, cli.Usage(settled)
		}
		set, err := data.OpenWith(ctx, f.Data.Name, "", data.Options{})
		if err != nil {
			return nil, cli.Usage(f.Errorf("data.name", "%w; sets without a folder are digits, %s", err, strings.Join(fetchNames(), ", ")))
		}
		return set, nil
	}
	dir, err := locate(f)
	if err != nil {
		return nil, cli.Usage(f.Errorf("data.dir", "%w", err))
	}
	f.Data.Dir = dir
	switch {
	case f.Data.TestSplit != "" && data.IsImported(dir):
		return nil, cli.Usage(settled)
	case f.Data.Name == "" && data.IsImported(dir):
		if f.Data.Name, err = data.FolderName(dir); err != nil {
			return nil, cli.Usage(f.Errorf("data.dir", "%w", err))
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
		return nil, cli.Usage(f.Errorf("data.dir", "%w", err))
	}
	return set, nil
}

type scratchKey struct{}

// withScratch makes openData unpack large sets on the disk of dir, which need not exist yet. The
// system's folder for temporary files may be small, or in memory.
func withScratch(ctx context.Context, dir string) context.Context {
	dir = filepath.Clean(dir)
	for dir != filepath.Dir(dir) {
		if info, err := os.Stat(dir); err == nil && info.IsDir() {
			break
		}
		dir = filepath.Dir(dir)
	}
	return context.WithValue(ctx, scratchKey{}, dir)
}

// openNamed opens a data set by its name, its folder or both, without a job file.
func openNamed(ctx context.Context, name, dir string) (*data.Set, error) {
	f := job.Default()
	f.Data = job.Source{Name: name, Dir: dir}
	return openData(ctx, &f)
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
		fetchedTo, found := fetched(d.Name)
		switch {
		case err == nil:
			d.Name, d.Dir = "", dir
		case found:
			d.Name, d.Dir = filepath.Base(fetchedTo), fetchedTo
		case strings.ContainsFunc(d.Name, func(r rune) bool { return r < 0x80 && os.IsPathSeparator(uint8(r)) }):
			return cli.Usage(f.Errorf("data.name", "%w", err))
		}
	case d.Dir != "" && data.Builtin(d.Name):
		if !f.Overridden("data.dir") || f.Overridden("data.name") {
			return cli.Usage(f.Errorf("data.dir", "data set %q is built in and has no folder: leave out its name to read %s, or leave out the folder", d.Name, cli.Quote(d.Dir)))
		}
		d.Name = "" // the folder on the command line replaces the job file's set
	}
	return nil
}

// offerData offers to fetch the data set of f, if it is a published one that is not on this
// machine.
func offerData(c *cobra.Command, f *job.File) error {
	if err := chooseData(f); err != nil {
		return err
	}
	if info, err := os.Stat(f.Data.Name); err == nil && info.IsDir() && data.Builtin(f.Data.Name) {
		note(c, fmt.Sprintf("%s is the built-in data set; the folder of that name here is ./%s", f.Data.Name, f.Data.Name))
	}
	set, published := fetch.Find(fetchable(), f.Data.Name)
	if !published || f.Data.Dir != "" {
		return nil
	}
	dir, err := offerFetch(c, set)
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
	if dir := expanded(path); dir != path {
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
		if len(tried) == 0 || tried[len(tried)-1] != cli.Quote(full) {
			tried = append(tried, cli.Quote(full))
		}
	}
	return "", fmt.Errorf("there is no %s", strings.Join(tried, " and no "))
}

// expanded expands a path as a shell does.
func expanded(path string) string {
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

// dataJSON describes the data that a job is trained and tested on.
type dataJSON struct {
	Data          string `json:"data"`
	Classes       int    `json:"classes"`
	TrainExamples int    `json:"train_examples"`
	TestExamples  int    `json:"test_examples"`
	TestSource    string `json:"test_source,omitempty"` // where the test examples come from
}

// aboutSet describes an open data set.
func aboutSet(set *data.Set) dataJSON {
	m := set.Manifest
	about := aboutRecipe(m.ForRecipe())
	about.TestSource = set.TestFrom()
	return about
}

// aboutRecipe describes the data of a recipe.
func aboutRecipe(d job.Data) dataJSON {
	return dataJSON{Data: d.Name, Classes: d.Classes, TrainExamples: d.Train, TestExamples: d.Test}
}

// dataOf describes the data of a canonical recipe, which may be another release's.
func dataOf(recipe []byte) dataJSON {
	var r job.Recipe
	if json.Unmarshal(recipe, &r) != nil {
		return dataJSON{}
	}
	return aboutRecipe(r.Data)
}

func (d dataJSON) String() string {
	if d.Data == "" {
		return ""
	}
	text := fmt.Sprintf("%s: %d classes, %d training and %d test examples", d.Data, d.Classes, d.TrainExamples, d.TestExamples)
	if d.TestSource != "" {
		text += " (" + d.TestSource + ")"
	}
	return text
}

// unread replaces err if the user interrupted reading a data set.
func unread(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		return cli.Interruptedf("interrupted while the data set was read: nothing was written")
	}
	return err
}
