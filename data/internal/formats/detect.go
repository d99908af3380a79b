package formats

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"convoy/data/imagefile"
	"convoy/data/internal/arrays"
	"convoy/data/internal/bucket"
	"convoy/data/internal/rules"
	"convoy/data/internal/tree"
	"convoy/data/internal/unread"
	"convoy/internal/lists"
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
	return f.name, missing == nil && !info.IsDir(), files.System.Err()
}

// detect finds a set's files, in dir or in folders inside it, and their format.
// For a folder of images it returns dir itself, because that reader searches
// the inner folders with its own rules.
func detect(ctx context.Context, t *tree.Tree, dir, want string) (tree.Place, format, error) {
	if err := openArchives(ctx, t, dir); err != nil {
		return tree.Place{}, format{}, err
	}
	root, err := t.PlaceOf(dir)
	if err != nil {
		return tree.Place{}, format{}, err
	}
	list := slices.Clone(formats)
	if want != "" && want != Auto {
		list = slices.DeleteFunc(list, func(f format) bool { return f.name != want })
	}
	found := find(root, slices.DeleteFunc(slices.Clone(list), func(f format) bool { return f.images }), tree.MaxWrappers)
	found = weighArrays(root, found, want)
	switch {
	case len(found) == 1:
		return found[0].at, found[0].format, nil
	case len(found) > 1:
		names := lists.Map(found, func(f located) string { return f.at.Path })
		return tree.Place{}, format{}, t.Excluded.OneOf(dir+" holds several data sets: name the folder of one of them, or leave out the others", names)
	case len(list) == 1 && list[0].name == want: // its reader reports what is missing
		return root, list[0], nil
	case root.Named == "" && isImages(root):
		return root, folderFormat, nil
	case parquetFormat.detect(root) && (root.Named != "" || !tree.BesideImages(root)):
		return root, parquetFormat, nil
	case tableFormat.detect(root):
		return root, tableFormat, nil
	}
	if err := unread.Error(root, 0); err != nil {
		return tree.Place{}, format{}, err
	}
	if root.Named == "" && slices.ContainsFunc(root.Files, imagefile.HasEnding) { // the reader of folders reports that the folders of classes are missing
		return root, folderFormat, nil
	}
	files := lists.Map(formats, func(f format) string { return f.files })
	return tree.Place{}, format{}, fmt.Errorf("%s holds no set: want %s, or what `coordinator data import` wrote", dir, strings.Join(files, ", "))
}

// weighArrays decides between sets of arrays and the images beside them, and notes what is left. Loose
// files are more often features of the images than a set.
func weighArrays(root tree.Place, found []located, want string) []located {
	if len(found) == 0 {
		return nil
	}
	t, images := root.Tree, hasExamples(root)
	found = slices.DeleteFunc(found, func(l located) bool {
		unused := images && l.format.loose && l.format.name != want
		if unused {
			t.Notes = append(t.Notes, fmt.Sprintf("the %s files of pixels or features in %s are not used, since there are images: to read one, name it as the data set", l.format.name, l.at.Path))
		}
		return unused
	})
	if len(found) == 1 && root.Named == "" && (images || tree.BesideImages(root) || hasParquet(root)) {
		t.Notes = append(t.Notes, fmt.Sprintf("image files and Parquet files are not used, since %s has a set of format %s: to read them, leave that out with --exclude", found[0].at.Path, found[0].format.name))
	}
	return found
}

// hasExamples reports whether the images at a place may be a set, and not only the figures of a repository.
func hasExamples(at tree.Place) bool {
	n := len(slices.DeleteFunc(slices.Clone(at.Files), func(name string) bool { return !imagefile.HasEnding(name) }))
	return n > tree.MaxPreviews && hasTable(at) && !arrays.IsCSV(at) || slices.ContainsFunc(at.Folders, func(name string) bool {
		if only := at; !rules.ProjectWords.Spell(name) {
			only.Folders = []string{name}
			return tree.HasImages(only, tree.MaxWrappers)
		}
		inner, err := at.Inner(name)
		return err == nil && (len(inner.Files) > tree.MaxPreviews && tree.BesideImages(inner) || len(inner.Folders) > 1 && tree.HasImages(inner, tree.MaxWrappers-1))
	})
}

// located is a place and the format of its files.
type located struct {
	at     tree.Place
	format format
}

// find looks for a set at a place. If there is none, it looks in the folders there, down
// to the given depth.
func find(at tree.Place, list []format, depth int) (found []located) {
	for _, f := range list {
		if f.detect(at) {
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

// isImages reports whether the folder holds folders, which may be classes.
func isImages(at tree.Place) bool { return len(at.Folders) > 0 }

func hasParquet(at tree.Place) bool { return slices.ContainsFunc(at.Files, tree.IsParquet) }

// hasTable reports whether a table lies beside images that are in no folders, or the user has named one.
func hasTable(at tree.Place) bool {
	return (arrays.IsTable(at.Named) || slices.ContainsFunc(at.Files, rules.MayHoldLabels)) && tree.BesideImages(at)
}
