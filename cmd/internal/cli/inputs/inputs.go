// Package inputs opens data sets and weights for commands: it adds flags, notes, progress and
// prompts to package prepare.
//
// When a user picks one of the offered readings, offers.go runs the command line again with its
// flags. cmd/internal/cli/input.go decides whether the user can be asked.
package inputs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/progress"
	"convoy/cmd/internal/cli/remote"
	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/data/fetch"
	"convoy/internal/data/imagefile"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/prepare"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/job"
)

// Opener returns the opener of a command. It prints on stderr, and on a terminal it offers to
// fetch a published set. r is nil if the command has no flags for a cluster.
func Opener(c *cobra.Command, r *remote.Flags) prepare.Opener {
	o := prepare.Opener{
		PhotoCache:   PhotoCache(),
		FeatureCache: cli.UserCache("features"),
		Notify:       func(n notice.Notice) { cli.Tell(c, n) },
		Trouble:      func(text string) { cli.Note(c, text) },
		Progress:     OnMeter(progress.NewStages(c)),
		Cluster:      func(do func(*client.Client) error) error { return cmp.Or(r, remote.Default()).WithProgress(c, do) },
		Fetch: func(ctx context.Context, name, dir string) (bool, error) {
			set, _ := fetch.Find(prepare.Fetchable(), name)
			if !cli.CanAsk(c) || !Agreed(ctx, c.InOrStdin(), c.ErrOrStderr(), set) {
				return false, nil
			}
			_, err := FetchInto(c, set, dir, FetchFlags{})
			return true, err
		},
	}
	if c.Flags().Lookup("data-dir") != nil {
		o.DirSetting = "--data-dir"
	}
	return o
}

// PhotoCache returns the folder of the user's prepared photos, "" if there is to be none.
func PhotoCache() string { return cli.UserCache("photos") }

// OnMeter shows the stages of reading a data set.
func OnMeter(meter *progress.Stages) core.ProgressFunc {
	return func(stage core.Stage, done, total int64) {
		meter.Show(string(stage), progress.Unit(stage.Unit()), done, total)
	}
}

// DataFlags name a data set for a trained network.
type DataFlags struct {
	Name, Dir, Background string
	SkipBroken            bool
	Reading               reading.Reading
}

// Flags adds the flags to c. unset describes their default.
func (d *DataFlags) Flags(c *cobra.Command, unset string) {
	c.Flags().StringVar(&d.Name, "data", "", "name, folder or s3://bucket/prefix of the data set (default "+unset+")")
	c.Flags().StringVar(&d.Dir, "data-dir", "", "folder that holds the data set's files")
	c.Flags().StringVar(&d.Background, "background", "", "colour behind transparent pixels: white or black (default white)")
	help.Data.Add(c.Flags(), "data", "data-dir", "background")
	SkipBrokenFlag(c, &d.SkipBroken)
	ReadingFlags(c, d.Reading.Fields())
}

// HideReading is for a command that takes from the set only facts about its model, such as the names of the classes.
// Its help leaves out the flags that say how to read the set, except for some that it also applies to other images.
// The hidden flags work, so that the offers in an error about the set do.
func (d *DataFlags) HideReading(c *cobra.Command, except ...string) {
	names := lists.Map(d.Reading.Fields(), func(f reading.Field) string { return f.Flag })
	names = append(names, "data-dir", "skip-broken", "background")
	help.Hide(c, slices.DeleteFunc(names, func(name string) bool { return slices.Contains(except, name) })...)
}

// SkipBrokenFlag adds --skip-broken to a command that reads a set without a job file.
func SkipBrokenFlag(c *cobra.Command, skip *bool) {
	c.Flags().BoolVar(skip, "skip-broken", false, "leave out images that cannot be read or are missing")
	help.Data.Add(c.Flags(), "skip-broken")
}

// Source checks the flags, and returns what they say.
func (d *DataFlags) Source() (job.Source, error) {
	if b := imagefile.Background(d.Background); b != imagefile.None && b != imagefile.White && b != imagefile.Black {
		return job.Source{}, failure.Usagef("--background %q: want %s or %s", b, imagefile.White, imagefile.Black)
	}
	return d.Reading.Source(job.Source{Name: d.Name, Dir: d.Dir, Background: d.Background, SkipBroken: d.SkipBroken}), nil
}

// Open opens the data set that the flags name, for a network that was trained by r. It returns
// nil if they name none. run is nil if the network has none.
// scorers has the network if it will score the set.
func (d *DataFlags) Open(c *cobra.Command, r job.Recipe, run runs.Run, scorers ...*scoring.Network) (*data.Set, error) {
	from, err := d.Source()
	if err != nil {
		return nil, err
	}
	if d.Name == "" && d.Dir == "" {
		ofSets := d.Reading.OfSets()
		ofSets.Corrections = "" // they also amend a run's own set
		if ofSets != (reading.Reading{}) {
			return nil, failure.Usagef("%s says how to read a folder: name that with --data", ofSets.Arguments()[0])
		}
		return nil, nil
	}
	set, err := Opener(c, nil).Like(c.Context(), run).ScoredBy(scorers...).ForRecipe(c.Context(), from, r)
	if err == nil {
		cli.Warn(c, Lines(set.Warnings)...)
	}
	return set, err
}

// Lines returns the texts of the warnings about a set that the command has read.
func Lines(warnings []core.Warning) []string { return lists.Map(warnings, core.Warning.String) }

// FetchFlags are the flags of `data fetch`.
type FetchFlags struct {
	Out    cli.Destination
	Mirror string
}

// FetchInto fetches set into dir and shows the progress.
func FetchInto(c *cobra.Command, set fetch.Set, dir string, f FetchFlags) (fetch.Got, error) {
	meter := progress.Start(c, "downloading "+set.Name, progress.Bytes)
	got, err := set.Fetch(c.Context(), dir, fetch.Options{
		Mirror: f.Mirror,
		Progress: func(file string, done, total int64) {
			meter.Stage("downloading "+file, progress.Bytes)
			meter.Set(done, total)
		},
		Trouble: func(why error) { meter.Above(func() { cli.Note(c, why.Error()+": trying again") }) },
	})
	meter.Close()
	again := "coordinator data fetch " + set.Name
	again += text.If(f.Out.Path != "", " -o "+platform.Quote(f.Out.Path))
	again += text.If(f.Mirror != "", " --mirror "+platform.Quote(f.Mirror))
	if c.Context().Err() != nil {
		return fetch.Got{}, failure.Interruptedf("interrupted: the part of %s that arrived is kept: continue with `%s`", set.Name, again)
	}
	if failed, is := errors.AsType[fetch.Unreachable](err); is {
		return fetch.Got{}, failure.Unreachablef("data set %q: %w: %s; continue with `%s`, name a copy with --mirror, or copy the files from %s to %s yourself",
			set.Name, err, failed.Remedy, again, set.Hosts[0], dir)
	}
	if err != nil {
		return fetch.Got{}, fmt.Errorf("data set %q: %w", set.Name, err)
	}
	return got, nil
}

// Agreed asks whether to download set. It returns false if ctx ends.
func Agreed(ctx context.Context, in io.Reader, out io.Writer, set fetch.Set) bool {
	from := set.Hosts[0]
	if u, err := url.Parse(from); err == nil {
		from = u.Host
	}
	line, err := cli.Ask(ctx, in, out, fmt.Sprintf("data set %q is not here: download %s from %s? [Y/n] ", set.Name, host.Bytes(set.Bytes()), from))
	return err == nil && (line == "" || line == "y" || line == "yes")
}
