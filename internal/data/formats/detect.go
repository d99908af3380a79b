package formats

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/data/bucket"
	"convoy/internal/data/dataset"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/reader"
	"convoy/internal/data/rules"
	"convoy/internal/data/tree"
	"convoy/internal/lists"
	"convoy/internal/notice"
)

// Detect returns the name of the format that Read would find, or "", and whether dir is a file. It
// returns an error only if S3 cannot be read; Read reports the others.
func Detect(ctx context.Context, dir, want string) (format string, isFile bool, err error) {
	if dir, err = bucket.Path(dir); err != nil {
		return "", false, err
	}
	files := tree.New(nil)
	files.Connect(ctx, "")
	defer func() { _ = files.Close() }() // nothing was written
	info, missing := files.System.Stat(dir)
	_, f, _ := detect(ctx, files, dir, want)
	return f.Name, missing == nil && !info.IsDir(), files.System.Err()
}

// detect finds a set's files, in dir or in folders inside it, and their format.
// For a folder of images it returns dir itself, because that reader searches
// the inner folders with its own rules.
func detect(ctx context.Context, t *tree.Tree, dir, want string) (tree.Location, reader.Format, error) {
	if err := openArchives(ctx, t, dir); err != nil {
		return tree.Location{}, reader.Format{}, err
	}
	root, err := t.LocationOf(dir)
	if err != nil {
		return tree.Location{}, reader.Format{}, err
	}
	list := slices.Clone(formats)
	if want != "" && want != Auto {
		list = slices.DeleteFunc(list, func(f reader.Format) bool { return f.Name != want })
	}
	found := find(root, list, tree.MaxWrappers)
	found = weighArrays(root, found, want)
	switch {
	case len(found) == 1:
		return found[0].at, found[0].format, nil
	case len(found) > 1:
		names := lists.Map(found, func(f located) string { return f.at.Path })
		return tree.Location{}, reader.Format{}, t.Excluded.OneOf(dir+" holds several data sets: name the folder of one of them, or leave out the others", names)
	case len(list) == 1 && list[0].Name == want: // its reader reports what is missing
		return root, list[0], nil
	}
	for _, f := range list {
		if f.Images && f.Detect(root) {
			return root, f, nil
		}
	}
	if err := rules.UnreadFormError(root, 0); err != nil {
		return tree.Location{}, reader.Format{}, err
	}
	files := lists.Map(formats, func(f reader.Format) string { return f.Files })
	return tree.Location{}, reader.Format{}, fmt.Errorf("%s holds no set: want %s, or what `coordinator data import` wrote", dir, strings.Join(files, ", "))
}

// weighArrays decides between sets of arrays and the images beside them, and notes what is left. Loose
// files are more often features of the images than a set.
func weighArrays(root tree.Location, found []located, want string) []located {
	if len(found) == 0 {
		return nil
	}
	t, images := root.Tree, outweighsArrays(root)
	found = slices.DeleteFunc(found, func(l located) bool {
		unused := images && l.format.Loose && l.format.Name != want
		if unused {
			t.Notes.Add(notice.Notef("unused_arrays", "the %s files of pixels or features in %s are not used, since there are images", l.format.Name, l.at.Path).
				Advise("to read one, name it as the data set"))
		}
		return unused
	})
	if len(found) == 1 && root.Named == "" && (images || tree.BesideImages(root) || hasParquet(root) || tree.HasPassed(root, imagefile.Further, tree.MaxWrappers)) {
		t.Notes.Add(notice.Notef(noteUnusedImages, "image files and Parquet files are not used, since %s has a set of format %s", found[0].at.Path, found[0].format.Name).
			Advise("to read them, leave that out with --exclude"))
	}
	return found
}

const noteUnusedImages = "unused_images"

// imagesBeside counts the image files in dir, if weighArrays has seen some and preferred a set of arrays.
func imagesBeside(ctx context.Context, t *tree.Tree, dir string) []dataset.LeftOut {
	if t.Notes.Named(noteUnusedImages) == nil {
		return nil
	}
	root, err := t.LocationOf(dir)
	var top *tree.Folder
	if err == nil {
		top, _, err = tree.ListFolder(ctx, root, func(int) {})
	}
	if err != nil { // the set does not need these files
		return nil
	}
	return dataset.LeftOutFiles(dataset.OtherSource, lists.Map(slices.Collect(top.Found()), filepath.ToSlash))
}

// located is a location and the format of its files.
type located struct {
	at     tree.Location
	format reader.Format
}

// find looks for a set of arrays at a location. If there is none, it looks in the folders there, down
// to the given depth.
func find(at tree.Location, list []reader.Format, depth int) (found []located) {
	for _, f := range list {
		if !f.Images && f.Detect(at) {
			return []located{{at, f}}
		}
	}
	if depth == 0 || len(at.Folders) > tree.MaxWrapped {
		return nil
	}
	for _, name := range at.Folders {
		// A folder that cannot be listed is skipped. If nothing else is found, the reader
		// of folders of images reports why.
		if inner, err := at.Inner(name); err == nil {
			found = append(found, find(inner, list, depth-1)...)
		}
	}
	return found
}
