package setfacts

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"convoy/api"
	"convoy/internal/data/core"
)

// The digest of the original files covers the size and the first headBytes of at most sampledFiles files, so
// that it takes little time for any set.
const (
	sampledFiles = 1000
	headBytes    = 64 << 10
)

// ScoredSplits returns the splits of a set that ExampleDigests reads: the one whose figures are the job's result,
// and the one that its folds hold out. Each is "" if the set has none.
func ScoredSplits(m core.Manifest) (tested, folded string) {
	if m.Test > 0 {
		tested = core.Test
	} else if m.Val > 0 {
		tested = core.Val
	}
	if m.Folds > 0 {
		folded = core.Train
	}
	return tested, folded
}

// ExampleDigests identifies the examples that a job on a set is scored on. dir has the set's original files, and
// may be "". A result is nil if the set lacks those examples, or if their labels cannot be read.
func ExampleDigests(ctx context.Context, set *core.Set, dir string) (test, folds *api.ExampleDigests) {
	set = core.Labelled(set)
	tested, folded := ScoredSplits(set.Manifest)
	return digestsOf(ctx, set, tested, dir), digestsOf(ctx, set, folded, dir)
}

func digestsOf(ctx context.Context, set *core.Set, split, dir string) *api.ExampleDigests {
	if split == "" {
		return nil
	}
	labels, errLabels := set.Labels(ctx, split)
	table, errTable := core.TargetsOf(ctx, set)
	files, errFiles := set.Files(split)
	if errors.Join(errLabels, errTable, errFiles) != nil {
		return nil
	}
	m, sum := set.Manifest, sha256.New()
	names, line := m.NamesOfClasses(), []byte(nil)
	for i, label := range labels {
		classes, values := core.Named(table.Value(int(label)), names)
		line = fmt.Appendf(line[:0], "%q", classes)
		for _, v := range values {
			line = fmt.Appendf(line, " %q=%v", v.Name, v.Value)
		}
		if i < len(files) {
			line = fmt.Appendf(line, " %q", files[i])
		}
		sum.Write(append(line, '\n'))
	}
	// Without file names, only the stored images show which examples were set aside.
	if setAside := m.Validation != nil || m.ValAside != nil; files == nil && setAside {
		for _, shard := range m.Shards {
			if shard.Split == split {
				sum.Write([]byte(shard.SHA256))
			}
		}
	}
	return &api.ExampleDigests{Labels: sum.Sum(nil), Files: digestOfFiles(dir, files)}
}

// digestOfFiles returns nil unless the files can be read below dir. Those of an archive or in S3 cannot.
func digestOfFiles(dir string, files []string) []byte {
	if dir == "" || len(files) == 0 {
		return nil
	}
	sum, sampled := sha256.New(), min(len(files), sampledFiles)
	for k := range sampled {
		if writeHead(sum, filepath.Join(dir, filepath.FromSlash(files[k*len(files)/sampled]))) != nil {
			return nil
		}
	}
	return sum.Sum(nil)
}

// writeHead writes the size and the first bytes of a regular file.
func writeHead(to io.Writer, path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() { // opening a pipe would block
		return os.ErrInvalid
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	_, errSize := fmt.Fprintln(to, info.Size())
	_, err = io.Copy(to, io.LimitReader(f, headBytes))
	return errors.Join(errSize, err, f.Close())
}
