package datacmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/inputs"
	"convoy/cmd/internal/cli/outfile"
	"convoy/cmd/internal/cli/progress"
	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/data/formats"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/job/reading"
	"convoy/internal/prepare"
	"convoy/internal/runs/protected"
	"convoy/internal/system/disk"
	"convoy/internal/system/failure"
	"convoy/internal/system/objects"
	"convoy/internal/system/platform"
	"convoy/internal/text/layout"
	"convoy/job"
)

// importFlags are the flags of `data import`.
type importFlags struct {
	name, job, resize, validation string
	out                           cli.Destination
	o                             data.Options
}

func importCommand() *cobra.Command {
	var f importFlags
	c := &cobra.Command{
		Use:   "import SOURCE",
		Short: "Convert a data set to shards",
		Long: `Reads the data set in the folder SOURCE, decodes and checks every image, and
writes shards and a manifest to a new folder. Name that folder as data.dir of a
job.

The format is detected from the files, unless --format names it. A folder
of images has the form SOURCE/CLASS, or SOURCE/SPLIT/CLASS with train, val and
test. Labels may also be in a table beside the images, or in Parquet files with
them. If a set has no test examples, a fraction of each class is held out as the
test split. Files that are left out are listed on stderr. The new folder appears
only once it is complete.

SOURCE and the new folder may be s3://bucket/prefix. There the manifest is
written last, and repeating the command continues an interrupted import.

Prepared photos are cached, so the next import prepares only new and changed
ones, also after an interruption. The variable ` + cli.UserCacheVariable + ` names the
folder for this cache, and the value ` + cli.UserCacheOff + ` turns it off.`,
		Example: `  coordinator data import ~/cifar-10-batches-bin --name cifar10 -o sets/cifar10
  coordinator data import ~/flowers --job finetune.yaml -o sets/flowers
  coordinator train --data cifar10 --data-dir sets/cifar10 --model nin`,
		Args: cli.One("the folder that holds the set's files"),
		RunE: func(c *cobra.Command, args []string) error { return f.run(c, args[0]) },
	}
	flags := c.Flags()
	f.out.Flag(c, "folder or s3://bucket/prefix to write, new or empty")
	flags.StringVar(&f.name, "name", "", "the set's name in job files (default SOURCE's, or cifar10, cifar100)")
	flags.StringVar(&f.o.Format, "format", data.FormatAuto, strings.Join(formats.Names(), ", "))
	flags.StringVar(&f.validation, "validation", "", "fraction of each class to hold out: as the test split if the set has none (default 0.1), otherwise as the validation split")
	flags.Uint64Var(&f.o.Seed, "seed", 0, "random seed for the held-out split and for --shuffle")
	flags.BoolVar(&f.o.Shuffle, "shuffle", false, "shuffle the training examples first, for jobs with data.window")
	flags.StringVar(&f.job, "job", "", "store photos for the input of this job file, so that its test gives the scores of a prediction; replaces --resize, --keep-aspect and --crop-pct")
	flags.StringVar(&f.resize, "resize", "", "resize a folder's images to this size in pixels: one side, as in 64, or height and width, as in 96x128")
	flags.BoolVar(&f.o.KeepAspect, "keep-aspect", false, "store photos compressed and keep their aspect ratio, as a job with input.fit does")
	flags.Float32Var(&f.o.CropPct, "crop-pct", 0, "with --keep-aspect: the job's input.crop_pct, if it is below 0.875")
	flags.StringVar(&f.o.TestSplit, "test-split", "", "split to test on if there are several candidates: test, val or a folder's name (default test)")
	flags.BoolVar(&f.o.Nested, "nested", false, "use the top-level folders as classes even if several of them have the same subfolders")
	flags.BoolVar(&f.o.RGB, "rgb", false, "convert a folder's grey images to RGB")
	flags.StringVar((*string)(&f.o.Background), "background", "", "colour behind transparent pixels: white or black; with --keep-aspect the default is white")
	flags.BoolVar(&f.o.SkipBroken, "skip-broken", false, "leave out images that cannot be read, and list them")
	flags.BoolVar(&f.o.Coarse, "coarse", false, "use CIFAR-100's 20 superclasses instead of its 100 classes")
	inputs.ReadingFlags(c, reading.Fields(&f.o.Table, &f.o.Layout))
	progress.Flag(c)
	help.Import.Add(flags, "format", "seed", "shuffle", "keep-aspect", "crop-pct", "test-split", "nested", "rgb", "background", "coarse")
	help.Common(c, "out", "name", "job", "resize", "validation", "labels", "skip-broken")
	return c
}

func (f *importFlags) run(c *cobra.Command, from string) error {
	if f.out.Path == "" && c.Flags().Changed("out") && !c.Flags().Changed("output") { // scripts may name their folder json or text
		f.out = cli.Destination{Output: cli.Text, Path: string(f.out.Output)}
		cli.Note(c, "the only -o names the folder, "+f.out.Path+"; for JSON, give -o FOLDER -o json")
	}
	if f.out.Path == "" {
		return failure.Usagef("data import writes a folder: name one with -o, for example -o %s", platform.Quote(filepath.Join("sets", filepath.Base(from))))
	}
	err := f.parse()
	if err == nil && !objects.IsAddress(f.out.Path) {
		err = cmp.Or(outfile.CheckKept(c, f.out.Path), protected.CheckFolder(f.out.Path))
	}
	if err != nil {
		return failure.Usage(err)
	}
	if err := f.followJob(c); err != nil {
		return err
	}
	meter := progress.NewStages(c)
	f.o.PhotoCache, f.o.Progress = inputs.PhotoCache(), inputs.OnMeter(meter)
	f.o.Progress.Report(core.StageList, 0, 0) // finding the name lists folders too
	done, err := f.write(c.Context(), from)
	meter.Close()
	if err != nil {
		if c.Context().Err() != nil && objects.IsAddress(f.out.Path) {
			return failure.Interruptedf("interrupted: %s has no set yet; the same command continues the import", f.out.Path)
		} else if c.Context().Err() != nil {
			return failure.Interruptedf("interrupted: nothing was written to %s", f.out.Path)
		}
		return failure.Usage(err)
	}
	notes := cli.Printer{To: c.ErrOrStderr(), Err: cli.PrintNotes(c.ErrOrStderr(), done.Notes)}
	for _, skipped := range done.Skipped {
		notes.Printf("left out %s\n", skipped)
	}
	if notes.Err != nil {
		return notes.Err
	}
	result := importedOf(done.Manifest, done.TestFrom, f.out.Path, done.Skipped)
	result.Warnings = inputs.Lines(done.Warnings)
	if !objects.IsAddress(f.out.Path) {
		result.Warnings = append(result.Warnings, disk.SyncCaution(f.out.Path).Lines()...)
	}
	cli.Warn(c, result.Warnings...)
	if f.out.Output == cli.JSON {
		return cli.WriteJSON(c.OutOrStdout(), result)
	}
	more := [][]string{{"folder", layout.Whole(f.out.Path)}}
	if n := len(done.Skipped); n > 0 {
		more = append([][]string{{"left out", strconv.Itoa(n) + " files"}}, more...)
	}
	out := cli.Printer{To: c.OutOrStdout(), Err: printManifest(c.OutOrStdout(), done.Manifest, done.TestFrom, more)}
	out.Printf("%s", cautions.Remarks("", cautions.Warned(core.CautionsOf(done.Warnings))))
	return out.Err
}

// followJob takes the settings for photos from the file of --job, if there is one.
func (f *importFlags) followJob(c *cobra.Command) error {
	if f.job == "" {
		return nil
	}
	if f.resize != "" || f.o.KeepAspect {
		return failure.Usagef("--job says how photos are stored: leave out --resize, --keep-aspect and --crop-pct")
	}
	file, err := prepare.ReadJobFile(f.job, nil)
	if err == nil {
		f.o, err = inputs.Opener(c, nil).ForImport(c.Context(), file, f.o)
	}
	return err
}

func (f *importFlags) write(ctx context.Context, from string) (data.Imported, error) {
	if f.name == "" {
		found, err := data.Identify(ctx, from, f.o.Format)
		if err != nil {
			return data.Imported{}, err
		}
		f.name = found.Name
	}
	return data.ImportFiles(ctx, f.name, from, f.out.Path, f.o)
}

// parse reads the flags that need more than a number.
func (f *importFlags) parse() error {
	if f.resize != "" {
		// The same spellings as in a job file's input.resize.
		high, wide, both := strings.Cut(strings.ToLower(f.resize), "x")
		if !both {
			wide = high
		}
		var errs [2]error
		f.o.Height, errs[0] = strconv.Atoi(strings.TrimSpace(high))
		f.o.Width, errs[1] = strconv.Atoi(strings.TrimSpace(wide))
		if errs[0] != nil || errs[1] != nil || f.o.Height < 1 || f.o.Width < 1 {
			return fmt.Errorf("--resize %q: want a side in pixels, as in 64, or height and width, as in 96x128", f.resize)
		}
	}
	if f.validation != "" {
		switch v, ok := job.ParseValidation(f.validation); {
		case ok && v > 0:
			f.o.Validation = int(v)
		case f.validation == job.ValidationNone.String() || f.validation == job.ValidationAuto.String():
			f.o.Val = v
		default:
			return fmt.Errorf("--validation %q: want a fraction between 0 and 1 with at most four decimals, as in 0.1", f.validation)
		}
	}
	if f.o.CropPct != 0 && !f.o.KeepAspect {
		return errors.New("--crop-pct says how far --keep-aspect reduces photos: give both, or neither")
	}
	return nil
}
