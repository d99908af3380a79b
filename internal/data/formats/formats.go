// Package formats has the table of file formats. Read detects a set's format and returns its labelled
// images, for training. Walk finds images without their labels, for prediction. Neither knows shards or
// manifests.
//
// To add a format, write a file with a reader.Format, and list that in formats.
package formats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"convoy/internal/data/arrays"
	"convoy/internal/data/bucket"
	"convoy/internal/data/dataset"
	"convoy/internal/data/reader"
	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
	"convoy/internal/notice"
	"convoy/internal/text/printable"
	"convoy/job"
)

// formats lists the formats in the order in which Read and Walk try them. A folder of
// images can hold any file, so it comes last.
var formats = []reader.Format{
	arrays.IDXFormat,
	arrays.CIFAR10Format,
	arrays.CIFAR100Format,
	arrays.NumpyFormat,
	arrays.CSVFormat,
	examplesFormat,
	parquetFormat,
	tableFormat,
	folderFormat,
}

// Auto detects the format.
const Auto = "auto"

// Names lists the valid values of Options.Format.
func Names() []string {
	names := []string{Auto}
	for _, f := range formats {
		names = append(names, f.Name)
	}
	return names
}

// Read reads the set called name from dir, which may also be an archive, one of its files, or an s3://
// address. The notes and errors are safe for a terminal. Close the set after use.
func Read(ctx context.Context, name, dir string, o dataset.Options) (s dataset.Set, err error) {
	for _, path := range []*string{&dir, &o.Table.Path, &o.Layout.TrainFrom, &o.Layout.ValFrom, &o.Layout.TestFrom} {
		if *path, err = bucket.Path(*path); err != nil {
			return dataset.Set{}, dataset.Escape(err)
		}
	}
	s, err = readDecoded(ctx, name, dir, o)
	showAddresses(&s)
	return s, bucket.ShownError(err)
}

func readAsGiven(ctx context.Context, files *tree.Tree, name, dir string, o dataset.Options) (dataset.Set, error) {
	o.Begin(dataset.StageList, 0)
	if err := files.Exclude(dir, o.Layout.Exclude); err != nil {
		return dataset.Set{}, errors.Join(dataset.Escape(err), files.Close())
	}
	files.HideCorrections(o.Layout.Corrections)
	at, f, err := detect(ctx, files, dir, o.Format)
	if err == nil {
		err = suit(o, f, at, dir)
	}
	if err = cmp.Or(files.System.Err(), err); err != nil {
		return dataset.Set{}, errors.Join(dataset.Escape(files.Explain(err)), files.Close())
	}
	b := tree.NewSpool(ctx, o)
	closeAll := func() error { return errors.Join(b.Close(), files.Close()) }
	s, err := f.Read(ctx, at, tree.Request{Options: o, Name: name, Spool: b})
	if err = cmp.Or(files.System.Err(), b.Failed, err); err != nil {
		return dataset.Set{}, errors.Join(dataset.Escape(files.Explain(err)), closeAll())
	}
	s.Notes = slices.Concat(files.System.Notes(), files.Notes, s.Notes, files.Excluded.Notes())
	if f.Images {
		s.Notes.Add(unopened(at)...)
	} else {
		s.LabelsFrom = f.Labels
		s.NumberRows()
		s.LeftOut = append(s.LeftOut, imagesBeside(ctx, files, dir)...)
		s.Notes.Add(uncorrected(files, f, o)...)
	}
	fitOutputs(&s, f.Name, o.Outputs)
	if err := settleOutliers(&s, f, o); err != nil {
		return dataset.Set{}, errors.Join(dataset.Escape(err), closeAll())
	}
	reword(&s, printable.Text)
	s.Close = closeAll
	return s, nil
}

// uncorrected warns of a table of corrections in a set whose images have no names.
func uncorrected(files *tree.Tree, f reader.Format, o dataset.Options) notice.List {
	tables := files.CorrectionTables()
	if len(tables) == 0 || o.Layout.Corrections == job.TableNone {
		return nil
	}
	return notice.List{notice.Gravef(reading.Ambiguous, "the corrections in %s are not applied, because the images of the format %s are not files", tables[0], f.Name).
		Advise("change the labels themselves")}
}

// suit returns an error if an option does not apply to the files at a location.
func suit(o dataset.Options, f reader.Format, at tree.Location, dir string) error {
	forImages, byPaths := o.Given(), o.Given().ReadsPaths()
	forImages.Exclude, forImages.Table = "", job.Table{}
	if forImages.Corrections == job.TableNone {
		forImages.Corrections = ""
	}
	if f.Targets && o.Table.TargetColumn != "" {
		o.Table.TargetColumn, o.Table.Unlabelled = "", ""
	}
	var why string
	switch {
	case o.Table.TargetColumn != "" && !f.Images:
		why = "--target-column needs image files, Parquet or NumPy arrays: leave it out"
	case (o.Height != 0 || o.SkipsIntact() || o.RGB) && !f.Images:
		why = "resizing, RGB and leaving out broken files are for folders of images"
	case o.TestSplit != "" && !f.Images:
		why = "a test split is chosen among folders of images"
	case (o.AsksForTable() || o.AsksForGroups()) && !f.Images:
		why = "--labels and the flags for its columns are for image files and Parquet"
	case forImages != reading.Reading{} && !f.Images:
		why = forImages.Arguments()[0] + " is for image files and Parquet: leave it out"
	case o.AsksForTable() && o.Format == dataset.Folder:
		why = "--labels and the flags for its columns are for the format " + dataset.Table
	case o.Table.Path == job.TableNone && o.NamesColumns() && !o.NamesSources():
		why = "--labels none reads no table: leave out the flags for its columns"
	case byPaths && f.Images && (at.Named != "" || o.Format == dataset.Table || o.Format == dataset.Parquet):
		why = "its labels are in a table: leave out --labels none and --label-pattern"
	case o.Layout.LabelPattern != "" && o.AsksForTable() && (o.Table.Path != "" || !o.NamesSources()):
		why = "--label-pattern reads no table: leave out --labels and the flags for its columns"
	case o.Layout.TestFrom != "" && o.TestSplit != "":
		why = "--test-from and --test-split both choose the test examples: leave out one"
	case o.Coarse && !f.Coarse:
		why = "coarse classes are CIFAR-100's"
	default:
		return nil
	}
	return fmt.Errorf("%s holds a set of format %s: %s", dir, f.Name, why)
}

// showAddresses gives back the addresses that Read has turned into paths.
func showAddresses(s *dataset.Set) {
	reword(s, bucket.Shown)
	s.LabelsFrom, s.TestFolder = bucket.Shown(s.LabelsFrom), bucket.Shown(s.TestFolder)
	for file, origin := range s.LabelOrigins {
		s.LabelOrigins[file] = bucket.Shown(origin)
	}
	for i, l := range s.LeftOut {
		s.LeftOut[i].Into = bucket.Shown(l.Into)
	}
	s.Root = bucket.Shown(s.Root)
	for i, w := range s.Warnings {
		s.Warnings[i].Finding = bucket.Shown(w.Finding)
	}
}

// reword changes the texts of a set's notes and skipped files.
func reword(s *dataset.Set, change func(string) string) {
	s.Notes = s.Notes.Reworded(change)
	for i, text := range s.Skipped {
		s.Skipped[i] = change(text)
	}
}
