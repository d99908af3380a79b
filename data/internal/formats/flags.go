package formats

import (
	"fmt"

	"convoy/internal/jobs/reading"
	"convoy/job"
)

// given returns the reading that the user has asked for.
func (o Options) given() reading.Reading { return reading.Reading{Table: o.Table, Layout: o.Layout} }

// completed returns the given reading with what a reader has inferred.
func (o Options) completed(inferred reading.Reading) reading.Reading {
	inferred.Exclude = "" // patterns would add up
	return inferred.With(o.given())
}

// namesColumns reports whether a flag says how to read the labels of a table.
func (o Options) namesColumns() bool {
	return o.Table != job.Table{Path: o.Table.Path, GroupColumn: o.Table.GroupColumn}
}

// asksForTable reports whether a flag says that the labels are in a table.
func (o Options) asksForTable() bool {
	return o.Table.Path != job.TableNone && (o.Table.Path != "" || o.namesColumns() || o.Format == Table || o.Format == Parquet)
}

// asksForFolders reports whether a flag says that folders name the classes.
func (o Options) asksForFolders() bool { return o.Table.Path == job.TableNone || o.Format == Folder }

// asksForGroups reports whether a column names groups.
func (o Options) asksForGroups() bool {
	return o.Table.GroupColumn != "" && o.Table.GroupColumn != job.TableNone
}

// namesSources reports whether a flag says where the examples of a split are.
func (o Options) namesSources() bool {
	return o.Layout.TrainFrom != "" || o.Layout.ValFrom != "" || o.Layout.TestFrom != ""
}

// suit returns an error if an option does not apply to the files at a place.
func (o Options) suit(f format, at place, dir string) error {
	forImages, byPaths := o.given(), o.Table.Path == job.TableNone || o.Layout.LabelPattern != ""
	forImages.Exclude, forImages.Table = "", job.Table{}
	var why string
	switch {
	case (o.Height != 0 || o.SkipBroken || o.RGB) && !f.images:
		why = "resizing, RGB and leaving out broken files are for folders of images"
	case o.TestSplit != "" && !f.images:
		why = "a test split is chosen among folders of images"
	case (o.asksForTable() || o.asksForGroups()) && !f.images:
		why = "--labels and the flags for its columns are for image files and Parquet"
	case forImages != reading.Reading{} && !f.images:
		why = forImages.Arguments()[0] + " is for image files and Parquet: leave it out"
	case o.asksForTable() && o.Format == Folder:
		why = "--labels and the flags for its columns are for the format " + Table
	case o.Table.Path == job.TableNone && o.namesColumns() && !o.namesSources():
		why = "--labels none reads no table: leave out the flags for its columns"
	case byPaths && f.images && (at.named != "" || o.Format == Table || o.Format == Parquet):
		why = "its labels are in a table: leave out --labels none and --label-pattern"
	case o.Layout.LabelPattern != "" && o.asksForTable() && (o.Table.Path != "" || !o.namesSources()):
		why = "--label-pattern reads no table: leave out --labels and the flags for its columns"
	case o.Layout.TestFrom != "" && o.TestSplit != "":
		why = "--test-from and --test-split both choose the test examples: leave out one"
	case o.Coarse && f.name != CIFAR100:
		why = "coarse classes are CIFAR-100's"
	default:
		return nil
	}
	return fmt.Errorf("%s holds a set of format %s: %s", dir, f.name, why)
}
