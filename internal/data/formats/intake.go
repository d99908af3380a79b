package formats

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/data/rules"
	"convoy/internal/data/tree"
	"convoy/internal/formats/corrections"
)

// An Intake is the place for new images in a folder on this machine.
type Intake struct {
	// Folder has the class folders of the training images. It is below the set's folder, or ".".
	Folder string
	// Obstacle says why images in class folders would not train, or is "".
	Obstacle string
	// Corrections are the set's tables.
	Corrections []*corrections.Table
}

// FindIntake reads dir as Read does, without decoding. A folder that holds no set is its own intake.
func FindIntake(ctx context.Context, dir string, o dataset.Options, classes []string) (in Intake, err error) {
	in.Folder, o.Begin = ".", func(string, int) func(int) { return func(int) {} }
	spool := tree.NewSpool(ctx, o)
	files := tree.New(spool)
	defer func() { _ = files.Close() }() // nothing was written
	if err := cmp.Or(files.Decoder.Use(o.Layout.Encoding), files.Exclude(dir, o.Layout.Exclude)); err != nil {
		return in, err
	}
	files.HideCorrections(o.Layout.Corrections)
	switch at, f, err := detect(ctx, files, dir, Auto); {
	case err != nil:
	case f.Images:
		found := rules.FindIntake(ctx, at, tree.Request{Options: o, Spool: spool}, classes)
		in.Folder = cmp.Or(found.Folder, ".")
		if found.LabelsFrom != "" {
			in.Obstacle = "its labels come from " + found.LabelsFrom
		} else if m, _ := files.Resolve(at.Join(in.Folder)); m != nil {
			in.Obstacle = "its class folders are in the archive " + filepath.Base(m.File)
		} else if found.Folder != "" && slices.ContainsFunc(classes, func(class string) bool { return files.Mounts[at.Join(filepath.Join(in.Folder, class))] != nil }) {
			in.Obstacle = "its classes are archives"
		}
	case !f.Loose && at.Path == dir: // images would take the place of loose files
		in.Obstacle = fmt.Sprintf("it holds a set of format %s", f.Name)
	}
	if in.Corrections, err = (tree.Location{Tree: files, Path: dir}).Corrections(o.Layout.Corrections); err != nil {
		return in, dataset.Escape(err)
	}
	return in, ctx.Err()
}
