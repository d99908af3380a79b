package formats

import (
	"slices"

	"convoy/internal/data/arrays"
	"convoy/internal/data/dataset"
	"convoy/internal/data/reader"
	"convoy/internal/data/rules"
	"convoy/internal/data/tree"
)

// In these formats each image is a file. Package rules finds the labels of both.
var (
	tableFormat  = reader.Format{Name: dataset.Table, Files: "images with a table of their labels", Detect: isTable, Read: rules.Read, Images: true}
	folderFormat = reader.Format{Name: dataset.Folder, Files: "folders of classes with images", Detect: isFolder, Read: rules.Read, Images: true}
)

// isTable reports whether a table lies beside images that are in no folders, or the user has named one.
func isTable(at tree.Location) bool {
	hasTable := arrays.IsTable(at.Named) || slices.ContainsFunc(at.Files, rules.MayHoldLabels)
	return hasTable && len(at.Folders) == 0 && tree.BesideAnyImages(at)
}

// isFolder reports whether a folder holds folders, which may be classes, or images. Images beside a
// set that must be converted are only its figures.
func isFolder(at tree.Location) bool {
	if len(at.Folders) > 0 {
		return true
	}
	return hasLooseImages(at) && rules.UnreadFormError(at, 0) == nil
}

// hasLooseImages reports whether the user has named a folder, and images lie directly in it.
func hasLooseImages(at tree.Location) bool { return at.Named == "" && tree.BesideAnyImages(at) }
