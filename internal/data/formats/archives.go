package formats

import (
	"context"
	"fmt"
	"slices"

	"convoy/internal/data/arrays"
	"convoy/internal/data/rules"
	"convoy/internal/data/tree"
	"convoy/internal/notice"
	"convoy/internal/system/paths"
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
		root, err := t.LocationOf(path)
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

// holdsSet reports whether a set may be read at a location without its archives.
func holdsSet(ctx context.Context, at tree.Location, archives []string) bool {
	if len(find(at, formats, tree.MaxWrappers)) > 0 {
		return true
	}
	top, _, err := tree.ListFolder(ctx, at, func(int) {})
	if err != nil {
		return true // the reader reports the error
	}
	if outweighsArchives(at, top, archives) {
		return true
	}
	return slices.ContainsFunc(rules.TablesIn(top, rules.TableDepth), func(path string) bool { return parquetWithImages(ctx, at, path) })
}

// namesLabels reports whether the user has named a table that does not hold its images.
func namesLabels(ctx context.Context, at tree.Location) bool {
	if !rules.MayHoldLabels(at.Named) || !at.Tree.IsFile(at.Join(at.Named)) { // a pipe can be read only once
		return false
	}
	return !arrays.HoldsPixels(at, at.Named) && !parquetWithImages(ctx, at, at.Named)
}

// unopened returns a note if archives lie beside the images that were read, and no folder has
// their name.
func unopened(at tree.Location) notice.List {
	names := slices.DeleteFunc(slices.Clone(at.Files), func(name string) bool {
		stem, is := paths.ArchiveStem(name)
		return !is || at.Tree.IsFolder(at.Join(stem))
	})
	if len(names) == 0 {
		return nil
	}
	return notice.List{tree.Unopened(names)}
}
