package formats

import (
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/data/arrays"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/rules"
	"convoy/internal/data/tree"
)

// Images beside arrays or archives are either the set, or only the figures of its repository. Their
// number and their folders decide: classes spread over folders, and figures are few or lie together.
const (
	// minSpread is the least number of images that class folders have outside the fullest one.
	minSpread = 3
	// maxFigures is the number of figures in one folder. More are a set even without a table.
	maxFigures = 64
	// smallFile is the size up to which an archive or array may hold less than a few images beside it.
	smallFile = 1 << 20
)

// tally counts images, folder by folder.
type tally struct{ all, fullest int }

func (t *tally) add(images int) { t.all, t.fullest = t.all+images, max(t.fullest, images) }

// spreads reports whether the folders may be classes.
func (t tally) spreads() bool { return t.all-t.fullest >= minSpread }

// outweighsArchives reports whether the images in top, which lists a location, are a set without the
// archives. A few images beside or above all archives are previews, wherever they lie.
func outweighsArchives(at tree.Location, top *tree.Folder, archives []string) bool {
	var apart tally
	all, excluded := 0, &at.Tree.Excluded
	for f := range top.Walk {
		dir := at.Join(f.Path)
		n := count(f.Images, func(name string) bool { return !excluded.Has(excluded.Below(filepath.Join(dir, name))) })
		outside := func(file string) bool { return !strings.HasPrefix(file, dir+string(filepath.Separator)) }
		if f != top && slices.ContainsFunc(archives, outside) {
			apart.add(n)
		}
		if all += n; all > tree.MaxPreviews {
			return true
		}
	}
	return apart.spreads() && !slices.ContainsFunc(archives, func(file string) bool { return isLarge(at.Tree, file) })
}

func isLarge(t *tree.Tree, file string) bool {
	info, err := t.Stat(file)
	return err == nil && info.Size() > smallFile
}

// outweighsArrays reports whether the images at a location are a set, so that arrays beside them are
// their features. It lists only as many folders as it needs.
func outweighsArrays(at tree.Location) bool {
	if countImages(at) > tree.MaxPreviews && hasLabels(at) && !arrays.CSVFormat.Detect(at) {
		return true
	}
	var images tally
	labelled := hasLabels(at)
	besideLarge := slices.ContainsFunc(at.Files, func(name string) bool { return !imagefile.HasEnding(name) && isLarge(at.Tree, at.Join(name)) })
	var search func(at tree.Location, depth int) bool
	search = func(at tree.Location, depth int) bool {
		return depth > 0 && slices.ContainsFunc(at.Folders, func(name string) bool {
			inner, err := at.Inner(name)
			if err != nil {
				return false // the reader of folders reports it
			}
			images.add(countImages(inner))
			labelled = labelled || hasLabels(inner)
			many := images.all > tree.MaxPreviews
			isSet := many && labelled || images.spreads() && (many || !besideLarge)
			return isSet || images.fullest > maxFigures || search(inner, depth-1)
		})
	}
	return search(at, tree.MaxWrappers)
}

func countImages(at tree.Location) int { return count(at.Files, imagefile.HasEnding) }

// hasLabels reports whether a file at a location may be a table of labels.
func hasLabels(at tree.Location) bool {
	return slices.ContainsFunc(at.Files, func(name string) bool { return rules.MayHoldLabels(name) && !arrays.HoldsPixels(at, name) })
}

func count(names []string, is func(name string) bool) (n int) {
	for _, name := range names {
		if is(name) {
			n++
		}
	}
	return n
}
