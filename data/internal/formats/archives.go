package formats

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"convoy/data/internal/archive"
	"convoy/data/internal/arrays"
	"convoy/data/internal/dataset"
	"convoy/data/internal/parquet"
	"convoy/data/internal/rules"
	"convoy/data/internal/tree"
)

// openArchives shows the archives at path as folders, as far as that is needed to find a set.
func openArchives(ctx context.Context, t *tree.Tree, path string) error {
	if t.IsArchive(path) {
		if err := t.Mount(ctx, path, path); err != nil {
			return err
		}
	}
	named := len(t.Mounts)
	for {
		root, err := t.PlaceOf(path)
		if err == nil && namesLabels(ctx, root) {
			root, err = root.Inner(".") // a named table's images lie beside it
		}
		if err != nil || root.Named != "" {
			return err
		}
		found := tree.ArchivesIn(root, tree.MaxWrappers)
		if len(found) == 0 && len(t.Mounts) == named { // shards in a repository lie deeper
			found = tree.ArchivesIn(root, 2*tree.MaxWrappers)
		}
		if len(found) == 0 || holdsSet(ctx, root, found) {
			return nil
		}
		if len(t.Mounts)+len(found) > tree.MaxArchives {
			return fmt.Errorf("%s holds more than %d archives: unpack them, or name one", path, tree.MaxArchives)
		}
		for _, file := range found {
			shown, err := t.PathFor(file)
			if err == nil {
				err = t.Mount(ctx, file, shown)
			}
			if err != nil {
				return err
			}
			if len(found) == 1 { // the search goes on as if the user had named it
				path = shown
			}
		}
	}
}

// holdsSet reports whether a set may be read at a place without its archives. A few images
// beside or above all archives, or among a repository's files, are previews.
func holdsSet(ctx context.Context, at tree.Place, archives []string) bool {
	list := slices.DeleteFunc(slices.Clone(formats), func(f format) bool { return f.images })
	if len(find(at, list, tree.MaxWrappers)) > 0 {
		return true
	}
	top, _, err := tree.ListFolder(ctx, at, func(int) {})
	if err != nil {
		return true // the reader reports the error
	}
	previews, x := 0, &at.Tree.Excluded
	for path := range top.ImagePaths() {
		if dir := filepath.Dir(path); !x.Has(x.Below(at.Join(path))) {
			elsewhere := func(file string) bool {
				return dir != "." && !strings.HasPrefix(file, at.Join(dir)+string(filepath.Separator))
			}
			if previews++; previews > tree.MaxPreviews || slices.ContainsFunc(archives, elsewhere) && !rules.ProjectWords.OccurIn(dir) {
				return true
			}
		}
	}
	return slices.ContainsFunc(rules.TablesIn(top, rules.TableDepth), func(path string) bool { return parquetWithImages(ctx, at, path) })
}

// namesLabels reports whether the user has named a table that does not hold its images.
func namesLabels(ctx context.Context, at tree.Place) bool {
	if !rules.MayHoldLabels(at.Named) || !at.Tree.IsFile(at.Join(at.Named)) { // a pipe can be read only once
		return false
	}
	square, numbers := arrays.HoldsImages(at, at.Named)
	return !(square && numbers) && !parquetWithImages(ctx, at, at.Named)
}

// parquetWithImages reports whether a file is Parquet and holds images, not only their labels.
func parquetWithImages(ctx context.Context, at tree.Place, name string) bool {
	if !tree.IsParquet(name) {
		return false
	}
	content, err := at.Tree.Content(at.Tree.FirstPiece(at.Join(name)))
	if err != nil {
		return false // the reader reports it
	}
	_, images, err := parquet.Read(ctx, content)
	return err == nil && len(images) > 0
}

// unopened returns a note if archives lie beside the images that were read, and no folder has
// their name.
func unopened(at tree.Place) []string {
	names := slices.DeleteFunc(slices.Clone(at.Files), func(name string) bool {
		stem, is := archive.Stem(name)
		return !is || at.Tree.IsFolder(at.Join(stem))
	})
	if len(names) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%s %s not used: archives are read only where no set lies unpacked", dataset.FirstOf(names), dataset.Plural(len(names), "is", "are"))}
}
