package data

import (
	"context"

	"convoy/internal/data/core"
)

// Examine looks for faults in the set called name: duplicates and near-duplicates, divided groups,
// tiny or missing classes, odd sizes, blank images and unreadable files. It reads the files as they are,
// and sets no examples aside. Images may have any size. It uses only the options Format, Nested,
// Table, Layout, Scratch and Progress. With SkipBroken, a row without its image is a finding, and no error.
func Examine(ctx context.Context, name, dir string, o Options) (Examination, error) {
	o = core.ToExamine(o)
	imported, err := isImported(ctx, dir)
	if err != nil {
		return Examination{}, err
	}
	if !core.Builtin(name) && !imported {
		return core.ExamineFiles(ctx, name, readerOf(ctx, name, dir), o)
	}
	set, err := Stream(ctx, name, dir, o)
	if err != nil {
		return Examination{}, err
	}
	return core.ExamineStored(ctx, name, set, o)
}
