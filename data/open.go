// Package data reads, stores and prepares the examples that networks are
// trained on. It reads IDX and CIFAR files, folders of images and other
// formats, and has built-in digits. It stores and moves examples as shards
// listed in a manifest. Preparation turns examples into a network's input: it
// augments, resizes and normalises them.
//
// A manifest's digest identifies the content. Two sets with the same digest
// hold the same pixels and labels in the same order, on every machine and from
// whichever files. Files are decoded once, when a set is opened: to uint8, or
// to reduced and compressed Photos. Nothing between those bytes and a network's
// input depends on the machine.
//
// Shards are content-addressed, like the chunks of restic and git. A shard's
// name is the SHA-256 of its bytes, so every reader can check its copy and
// caches never go stale.
//
// Most types are aliases of those in [convoy/internal/data/core], whose documentation has their fields and
// methods. That package knows no reader. This one connects it to the file formats and to S3.
package data

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"convoy/internal/data/arrays"
	"convoy/internal/data/core"
	"convoy/internal/data/dataset"
	"convoy/internal/data/formats"
	"convoy/internal/system/host"
)

// These are the values of Options.Format.
const (
	FormatAuto     = formats.Auto    // detect the format
	FormatIDX      = arrays.IDX      // MNIST's files
	FormatCIFAR10  = arrays.CIFAR10  // the binary or the Python version
	FormatCIFAR100 = arrays.CIFAR100 // likewise
	FormatNumpy    = arrays.Numpy    // .npz or .npy files
	FormatCSV      = arrays.CSV      // tables with an image in each row
	FormatParquet  = dataset.Parquet // as Hugging Face stores images
	FormatTable    = dataset.Table   // images with a table of their labels
	FormatFolder   = dataset.Folder  // a folder of images for each class
)

// Open calls OpenWith with default options.
func Open(name, dir string) (*Set, error) {
	return OpenWith(context.Background(), name, dir, Options{})
}

// OpenWith opens the data set called name. It is the built-in set, or dir holds
// its files: an imported set or one of the formats. The options say how to read
// files. They do not affect built-in sets, and of an imported set only its
// corrections. A table of corrections in dir amends the labels: see
// job.Layout.Corrections.
//
// dir may be s3://bucket/prefix. The AWS_* variables and profiles then give server and
// credentials, and ctx must last as long as examples are read from there.
//
// OpenWith checks all examples and holds them in memory, so later reads cannot
// fail. The exception is a set of more than MaxResidentBytes, or than half of
// the process's memory: its examples are read when they are needed, and a file
// that was damaged or removed causes a panic.
func OpenWith(ctx context.Context, name, dir string, o Options) (*Set, error) {
	set, err := open(ctx, name, dir, o, min(core.MaxResidentBytes, host.Memory()/2))
	if err == nil {
		core.PanicOnTrouble(set)
	}
	return set, err
}

// Stream is like OpenWith, but needs little memory. It holds at most 64 MiB of
// a set, and reads other examples when they are needed. Check Set.Err after
// reading examples.
func Stream(ctx context.Context, name, dir string, o Options) (*Set, error) {
	return open(ctx, name, dir, o, dataset.SmallBytes())
}

// open holds a set in memory if it has at most memory bytes.
func open(ctx context.Context, name, dir string, o Options, memory int64) (*Set, error) {
	switch {
	case core.Builtin(name):
		return Digits(), nil
	case dir == "":
		return nil, core.NeedsFolder(name)
	}
	if imported, err := isImported(ctx, dir); err != nil {
		return nil, err
	} else if imported {
		return openImported(ctx, name, dir, memory, o)
	}
	return core.FromFiles(ctx, name, readerOf(ctx, name, dir), o, memory)
}

// readerOf returns the reader of the files in dir, which have one of the formats.
func readerOf(ctx context.Context, name, dir string) core.Reader {
	return func(o dataset.Options) (dataset.Set, error) {
		if o.Format != "" && !slices.Contains(formats.Names(), o.Format) {
			return dataset.Set{}, fmt.Errorf("format %q: choose one of %s", o.Format, strings.Join(formats.Names(), ", "))
		}
		return formats.Read(ctx, name, dir, o)
	}
}
