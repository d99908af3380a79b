package modelcmd

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"
	"os"
	"time"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/outfile"
	"convoy/cmd/internal/cli/progress"
	"convoy/cmd/internal/cli/sorter"
	"convoy/infer"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/system/failure"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/internal/text/layout"
)

// predictFlags are the flags of `model predict`.
type predictFlags struct {
	imageFlags
	tasks  taskFlags
	choice choice
	out    cli.Destination

	sortInto string
}

func predictCommand() *cobra.Command {
	var f predictFlags
	c := &cobra.Command{
		Use:   "predict RUN|JOB|FILE IMAGE...",
		Short: "Classify images with a trained network",
		Long: `Shows the five most probable classes of each image. Name a trained network, such
as a run's folder or a model file, and then images or folders of images. For
more than five images it prints one line for each, and a summary.

The summary counts the images of each predicted class. For a regression model it
has the mean and the range of each target. An archive or a data set always gets
this short form. --top, --all-scores and -o wide show the classes of each image
instead, however many images there are.

Images are PNG, JPEG, GIF, BMP, WebP, TIFF or PNM files. HEIC, AVIF, JPEG XL and
JPEG 2000 files need an installed converter, such as ImageMagick. Folders are
read recursively, in alphabetical order. Each image is converted to grey or RGB
and resized like the images that the network was trained on.

You can also name an archive, WebDataset shards, Parquet files, arrays, a table
of pixels or an imported set. They need no labels. Their images get names such
as pets.zip/cat/1.jpg and test.parquet#7. All of these may be in S3: name them
as s3://BUCKET/PREFIX.

If the network was trained on the built-in digits, MNIST or one of its relatives,
the command finds the digit in each image, crops it and centres it. The output
says when it did so. --as-is uses the whole image instead, as all other networks
do; add --invert if the digit is dark on light.

A multi-label network gives each class an independent probability. All classes
above their thresholds are shown, and marked as the image's labels. A model of
two classes with a decision threshold shows its decision first.

A regression model shows the value of each target, in the units of its training
data. CSV then has the columns file, predicted_NAME for each target, and error.
Values are never clipped. A warning counts those that lie clearly outside the
range of the training values, and JSON marks them with "out_of_range".

A model from ` + "`coordinator model calibrate`" + ` also marks out-of-distribution
images. JSON and CSV then have the fields "unfamiliar" and "distance".

-o csv prints the columns file, label, score and error. An image has a row for
its most probable class, or for each of its labels. -o jsonl prints a line of
JSON for each image. A file that cannot be read gets a row with its error, and
the exit code is 2.

--sort-into copies each image into a folder for its predicted class, and prints
only a summary. Unfamiliar images go to convoy-unfamiliar, and those without a
label to convoy-no-label. Training skips these two folders. No file is replaced.
An image that is already somewhere in the folder is not copied again, so you can
move copies to their right classes and repeat the command. In a data set with
splits, the copies go to its training folder.

The flags for data sets and labels are rarely needed: they describe the data
that the network was trained on. Of these, --background, --bands and --intensity
also apply to the images.` + resumeHelp + networkHelp,
		Example: `  coordinator model predict runs/lenet-relu-1 seven.png
  coordinator model predict runs/resnet18-1 photos --top 3 -o answers.csv
  coordinator model predict runs/resnet18-1 new-photos --sort-into sorted
  coordinator model predict model.safetensors scan.tif photo.jpg -o json`,
		Args: cli.AtLeast(2, "a run's folder, a checkpoint or a cluster's job, and the images"),
		RunE: func(c *cobra.Command, args []string) error {
			return f.tasks.asTask(c, func() error { return f.run(c, args) })
		},
	}
	c.Flags().IntVar(&f.choice.top, "top", 0, "classes for each image (default 5, and 1 in CSV)")
	c.Flags().BoolVar(&f.choice.all, "all-scores", false, "show all classes; in CSV each gets a column")
	c.Flags().StringVar(&f.sortInto, "sort-into", "", "copy the images into this folder, with a subfolder for each predicted class")
	help.Output.Add(c.Flags(), "sort-into")
	f.flags(c)
	f.speedFlags(c)
	f.tasks.flags(c)
	f.out.Flag(c, "file to write, .csv, .jsonl or .json", cli.JSONLines, cli.CSV)
	outfile.Flag(c)
	help.Common(c, "out", "sort-into", "top", "all-scores", "best", "output")
	return c
}

func (f *predictFlags) run(c *cobra.Command, args []string) error {
	if c.Flags().Changed("top") && f.choice.top < 1 {
		return failure.Usagef("--top %d: want 1 or more; --all-scores shows all classes", f.choice.top)
	}
	if f.choice.top > 0 && f.choice.all {
		return failure.Usagef("--top and --all-scores contradict each other: leave out one")
	}
	if f.tasks.distributed && (f.out.Path == "" || outfile.IsStream(c, f.out.Path)) {
		return failure.Usagef("--distributed needs -o with a regular file: name one in a folder that all tasks share, such as answers.csv")
	}
	if c.Flags().Changed("sort-into") {
		if err := checkSortInto(c, f.sortInto); err != nil {
			return err
		}
		f.wantsUnfamiliar = true
	}
	file, format, err := f.claim(c, args)
	if err != nil {
		return err
	}
	return f.withClassifier(c, args[0], func(m classifier) error {
		allScores := f.choice.all && !fromParent(args[1:]) // the Python package asks every model for them
		asked := cmp.Or(text.If(f.sortInto != "", "--sort-into"), text.If(f.choice.top > 0, "--top"), text.If(allScores, "--all-scores"))
		if err := m.kind.Refuse(target.Classes, asked); err != nil && asked != "" {
			return failure.Usage(err)
		}
		m.noteRule(c)
		f.choice = f.choice.forModel(m)
		if fromParent(args[1:]) {
			return f.answerRequests(c, m, format)
		}
		if file == nil {
			return f.print(c, m, format, args[1:])
		}
		return f.write(c, m, format, args[1:], file)
	})
}

// PredictionsFileJSON is the result of `model predict` if the predictions go to a file.
type PredictionsFileJSON struct {
	cli.FileJSON
	evaluate.CalibratedJSON
	Sorted   *sorter.Sorted     `json:"sorted,omitempty"`
	Cautions []cautions.Caution `json:"cautions,omitempty"`
}

// claim returns the file that -o names, or nil, and the format of the predictions. If a path is
// given too, -o json sets the format of the command's own report, as in other commands.
func (f *predictFlags) claim(c *cobra.Command, args []string) (file *outfile.File, format string, err error) {
	format = string(f.out.Output)
	if f.out.Path == "" {
		return nil, format, nil
	}
	if format != cli.CSV && format != cli.JSONLines {
		if format, err = outfile.FormatOf(c, f.out.Path, cli.CSV, cli.JSONLines, cli.JSON); err != nil {
			return nil, "", failure.Usagef("%w, or give -o a format: text, wide, json, jsonl or csv", err)
		}
	}
	if file, err = outfile.Claim(c, f.out.Path, outfile.Predictions, f.inputs(args)...); err == nil {
		file.DerivedFrom(args[1:]...)
	}
	return file, format, err
}

func (f *predictFlags) startSurvey(c *cobra.Command, m classifier, rows format, paths []string) (*survey, *sorting, error) {
	g, err := f.startSorting(c, &m, paths)
	if err != nil {
		return nil, nil, err
	}
	if g != nil {
		rows = sortedFormat{rows}
	}
	s, err := startSurvey(c, m, predictions{rows}, "classifying", paths)
	return s, g, err
}

// print writes to stdout while it classifies. After an interruption the output is short, but valid.
func (f *predictFlags) print(c *cobra.Command, m classifier, format string, paths []string) error {
	rows, isText := formatOf(format, f.choice), format == cli.Text || format == cli.Wide
	wantsScores := f.choice.top > 0 || f.choice.all
	if f.sortInto != "" && isText && !wantsScores {
		rows = summaryFormat{}
	}
	s, g, err := f.startSurvey(c, m, rows, paths)
	if err != nil {
		return err
	}
	results := g.copied(s, s.all())
	var brief *briefFormat
	isDefault := format == cli.Text && !wantsScores && g == nil
	mayBeMany := s.total > maxDetailedImages || s.total == 0
	if isDefault && mayBeMany {
		brief = &briefFormat{textFormat{f.choice}, f.choice.newSummary()}
		s.product = predictions{brief}
	}
	out, summaryTo := &rowBuffer{to: c.OutOrStdout(), meter: s.meter}, c.OutOrStdout()
	if !isText {
		out.to, summaryTo = layout.Raw(out.to), c.ErrOrStderr()
	}
	err = writeRows(rows.document(out), results)
	err = cmp.Or(out.flush(), err)
	s.end()
	if err == nil && brief != nil { // an unreadable file does not prevent the summary
		err = brief.printSummary(summaryTo, counts{s.read, s.unread})
	}
	return cmp.Or(err, s.failures(), g.print(summaryTo))
}

// write gives a file all predictions. Beside a regular file it keeps those that are finished.
func (f *predictFlags) write(c *cobra.Command, m classifier, format string, paths []string, file *outfile.File) error {
	s, g, err := f.startSurvey(c, m, formatOf(format, f.choice), paths)
	if err != nil {
		return err
	}
	stream := outfile.IsStream(c, file.Path)
	form := fmt.Sprintf("%s, top %d, all scores %t", format, f.choice.top, f.choice.all) + text.If(g != nil, ", sorted into "+f.sortInto)
	out := output{
		files: []*outfile.File{file}, form: form, rowBytes: f.choice.rowBytes(),
		rename: func(row []byte, from, to string) []byte {
			if format == cli.CSV {
				return renameInCSV(row, g.headBytes(row), from, to)
			}
			return renameInJSON(row, g.headBytes(row), from, to)
		},
		fill: func(files []*outfile.File, results iter.Seq2[result, error]) error {
			return files[0].Fill(func(to *os.File) error {
				buffer := bufio.NewWriterSize(to, 64<<10)
				rows := formatOf(format, f.choice).document(buffer)
				err := cmp.Or(writeRows(rows, g.copied(s, results)), s.complete(), buffer.Flush())
				if table, ok := rows.(*csvDocument); ok && err == nil && !stream {
					return table.MarkFile(to)
				}
				return err
			})
		},
		report: func(n counts) error {
			return f.out.Show(c, PredictionsFileJSON{cli.FileJSON{File: file.Path}, m.calibrated, g.result(), m.cautions}, func(w io.Writer) error {
				return cmp.Or(layout.Printf(w, "%s: %v\n", file.Path, n), g.print(w))
			})
		},
	}
	if !stream {
		return f.tasks.write(s, out)
	}
	err = out.fill(out.files, s.all())
	if s.end(); err != nil {
		return err
	}
	return cmp.Or(out.report(counts{s.read, s.unread}), s.failures())
}

// predictions is the product of `model predict`.
type predictions struct{ format }

func (p predictions) rows(ctx context.Context, m *infer.Model, sources iter.Seq[infer.Source], to io.Writer) iter.Seq2[processed, error] {
	return func(yield func(processed, error) bool) {
		for a, err := range m.PredictAll(ctx, sources) {
			if err == nil {
				err = p.answer(to, a)
			}
			if !yield(processed{a.Image, outliersOf(a)}, err) {
				return
			}
		}
	}
}

// writeRows writes all results, or those before an error.
func writeRows(to document, results iter.Seq2[result, error]) error {
	for r, err := range results {
		if err != nil {
			return cmp.Or(to.End(), err)
		}
		if len(r.row) == 0 {
			continue
		}
		if err := to.add(r.row); err != nil {
			return err
		}
	}
	return to.End()
}

// A rowBuffer collects writes for a moment. It never splits a write, so the output has only whole
// rows however the process ends. That includes SIGPIPE, which comes while the meter's line is
// erased.
type rowBuffer struct {
	to      io.Writer
	meter   *progress.Meter
	rows    bytes.Buffer
	flushed time.Time
}

func (b *rowBuffer) Write(row []byte) (int, error) {
	if b.rows.Write(row); b.rows.Len() < 64<<10 && time.Since(b.flushed) < 100*time.Millisecond {
		return len(row), nil
	}
	return len(row), b.flush()
}

func (b *rowBuffer) flush() (err error) {
	b.meter.Above(func() { _, err = b.rows.WriteTo(b.to) })
	b.flushed = time.Now()
	return err
}
