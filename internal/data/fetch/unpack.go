package fetch

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"convoy/internal/system/platform"
)

// maxUnpacked is the maximum size of a file in an archive, in bytes. CIFAR's
// largest file has 154 MB.
const maxUnpacked = 1 << 30

// unpack extracts the files in f.Holds from the archive at from. It writes no
// other files, whatever paths the archive contains.
func (f File) unpack(from, dir string) (err error) {
	file, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	packed, err := gzip.NewReader(file)
	if err != nil {
		return fmt.Errorf("%s: %w", f.Name, err)
	}
	archive := tar.NewReader(packed)
	missing := slices.Clone(f.Holds)
	for len(missing) > 0 {
		head, err := archive.Next()
		if err != nil {
			return fmt.Errorf("%s: %s is missing: %w", f.Name, missing[0], err)
		}
		at := slices.Index(missing, path.Base(head.Name))
		if at < 0 || head.Typeflag != tar.TypeReg {
			continue
		}
		if err := write(filepath.Join(dir, missing[at]), io.LimitReader(archive, maxUnpacked)); err != nil {
			return err
		}
		missing = slices.Delete(missing, at, at+1)
	}
	return nil
}

// write creates a file, which appears only when it is complete. It replaces none, but accepts the
// same content, which an interrupted call leaves.
func write(path string, content io.Reader) error {
	return platform.Replace(path, 0o666, func(f *os.File) error {
		want, got := sha256.New(), sha256.New()
		if _, err := io.Copy(io.MultiWriter(f, want), content); err != nil {
			return err
		}
		there, err := os.Open(path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
		n, err := io.Copy(got, there)
		if err == nil && n > 0 && !bytes.Equal(got.Sum(nil), want.Sum(nil)) {
			err = errNotPublished(path)
		}
		return errors.Join(err, there.Close())
	})
}
