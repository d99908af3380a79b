package formats

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/data/parquet"
	"convoy/internal/data/reader"
	"convoy/internal/data/rules"
	"convoy/internal/data/tree"
)

var parquetFormat = reader.Format{
	Name: dataset.Parquet, Files: "Parquet files", Detect: isParquet, Read: rules.Read, Images: true,
	Container: reader.Container{HasName: tree.IsParquet, Walk: walkParquet, Want: "if it only names them, name their folder", HasImages: parquetWithImages},
}

// isParquet reports whether the user has named a Parquet file, or a folder has such files and
// neither images nor folders.
func isParquet(at tree.Location) bool {
	alone := len(at.Folders) == 0 && !hasLooseImages(at)
	return alone && hasParquet(at)
}

func hasParquet(at tree.Location) bool { return slices.ContainsFunc(at.Files, tree.IsParquet) }

// parquetWithImages reports whether a file is Parquet and holds images, not only their labels.
func parquetWithImages(ctx context.Context, at tree.Location, name string) bool {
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

func walkParquet(ctx context.Context, path string, v reader.Visit) error {
	content, err := v.Files.Content(path)
	if err != nil {
		return err
	}
	_, columns, err := parquet.Read(ctx, content)
	for i := 0; i < len(columns) && err == nil; i++ {
		c, within := columns[i], path
		if len(columns) > 1 {
			within += string(filepath.Separator) + c.Heading
		}
		err = parquet.Images(ctx, content, c.Number, func(row int, image []byte) error {
			name := rules.RowName(within, row+1, c.Cell(row))
			if len(image) == 0 {
				v.Fail(name, fmt.Errorf("%s: this row has no image", name))
				return ctx.Err()
			}
			return v.File(name, slices.Clone(image))
		})
	}
	return err
}
