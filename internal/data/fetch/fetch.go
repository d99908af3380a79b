package fetch

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/robustio"

	"convoy/internal/system/download"
)

// Options say how to fetch a set.
type Options struct {
	// Mirror is the address of a folder with the set's files. It replaces the
	// set's hosts.
	Mirror string
	// Progress receives the number of bytes of a file that are downloaded.
	// total is 0 if the server does not announce it. Progress may be nil.
	Progress func(file string, done, total int64)
	// Trouble receives the reason for each retry. It may be nil.
	Trouble func(why error)

	Client *http.Client  // default: a client that uses the proxy variables
	Pause  time.Duration // pause before the first retry, doubled before the next three; default 1 s
	Stall  time.Duration // time without data after which a connection counts as lost; default 30 s
}

// Got is the result of Fetch.
type Got struct {
	Files      []string // all files of the set, in its folder
	Downloaded []string // files that were missing before
	Bytes      int64    // number of bytes downloaded
}

// Have reports whether dir holds all of the set's files. Files get their names
// only when they are complete, so Have checks only the names.
func (s Set) Have(dir string) bool {
	return !slices.ContainsFunc(s.Files, func(f File) bool { return !f.in(dir) })
}

func (f File) in(dir string) bool {
	for _, name := range f.names() {
		if info, err := os.Stat(filepath.Join(dir, name)); err != nil || !info.Mode().IsRegular() {
			return false
		}
	}
	return true
}

// Fetch downloads the set's files that dir lacks. Each file gets its name after
// its digest was checked. If Fetch fails or ctx ends, the incomplete download
// stays as a hidden file, which the next call continues.
func (s Set) Fetch(ctx context.Context, dir string, o Options) (got Got, err error) {
	hosts := s.Hosts
	if o.Mirror != "" {
		u, err := url.Parse(o.Mirror)
		if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") {
			return Got{}, fmt.Errorf("mirror %q: want the address of a folder that holds %s, such as https://example.org/%s/", o.Mirror, s.Files[0].Name, s.Name)
		}
		hosts = []string{o.Mirror}
	}
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return Got{}, fmt.Errorf("%w: name a folder that can be written", err)
	}
	for _, f := range s.Files {
		got.Files = append(got.Files, f.names()...)
		if f.in(dir) {
			if err := f.checkExisting(dir); err != nil {
				return Got{}, err
			}
			continue
		}
		n, err := f.fetch(ctx, hosts, dir, o)
		if err != nil {
			return Got{}, err
		}
		got.Downloaded, got.Bytes = append(got.Downloaded, f.names()...), got.Bytes+n
	}
	return got, nil
}

// checkExisting checks a file that exists already. Files from an archive have no
// published digest.
func (f File) checkExisting(dir string) error {
	if f.Holds != nil {
		return nil
	}
	path := filepath.Join(dir, f.Name)
	if !f.right(path) {
		return errNotPublished(path)
	}
	return nil
}

func errNotPublished(path string) error {
	return fmt.Errorf("%s is there and is not the published file: move it away, or name another folder", path)
}

// fetch tries the hosts in order and returns the size of the download.
func (f File) fetch(ctx context.Context, hosts []string, dir string, o Options) (int64, error) {
	part := filepath.Join(dir, "."+f.Name+".part")
	var errs []error
	remedy := ""
	for _, host := range hosts {
		folder, err := url.Parse(host)
		if err != nil {
			return 0, err
		}
		d := download.File{From: folder.JoinPath(f.Name), Part: part, Bytes: f.Bytes, Right: f.right, Trouble: o.Trouble, Client: o.Client, Pause: o.Pause, Stall: o.Stall}
		if o.Progress != nil {
			d.Progress = func(done, total int64) { o.Progress(f.Name, done, total) }
		}
		n, err := d.Get(ctx)
		if err == nil {
			return n, f.place(part, dir)
		}
		if ctx.Err() != nil {
			return 0, ctx.Err()
		}
		if local := (*fs.PathError)(nil); errors.As(err, &local) {
			return 0, fmt.Errorf("%w: make room there, or name another folder", err)
		}
		if failed, is := errors.AsType[*download.Failure](err); is && failed.Host != d.From.Host {
			err = fmt.Errorf("redirected to %s: %w", failed.Host, err)
		}
		remedy = cmp.Or(remedy, download.NetworkRemedy(err, folder.Scheme))
		errs = append(errs, fmt.Errorf("%s: %w", d.From.Redacted(), err))
	}
	return 0, Unreachable{File: f.Name, Dir: dir, Remedy: remedy, err: errors.Join(errs...)}
}

// Unreachable is the error for a file that no host provided.
type Unreachable struct {
	File, Dir string
	Remedy    string // for the first host
	err       error
}

func (e Unreachable) Error() string {
	return fmt.Sprintf("%s could not be downloaded: %s", e.File, strings.ReplaceAll(e.err.Error(), "\n", "; "))
}

func (e Unreachable) Unwrap() error { return e.err }

// place gives a complete download its name, or unpacks the files of an archive.
func (f File) place(part, dir string) error {
	if f.Holds != nil {
		if err := f.unpack(part, dir); err != nil {
			return err
		}
		return os.Remove(part)
	}
	err := robustio.Rename(part, filepath.Join(dir, f.Name))
	if errors.Is(err, fs.ErrNotExist) && f.in(dir) {
		return nil // another process has fetched it too
	}
	return err
}

// right reports whether the file at path has the published digest.
func (f File) right(path string) bool {
	sum, err := f.digest(path)
	return err == nil && sum == f.SHA256
}

// digest returns the SHA-256 of the file at path, in the sense of File.SHA256.
func (f File) digest(path string) (sum string, err error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	in := bufio.NewReaderSize(file, 1<<20)
	content := io.Reader(in)
	if start, err := in.Peek(2); err == nil && f.Holds == nil && start[0] == 0x1f && start[1] == 0x8b {
		if content, err = gzip.NewReader(in); err != nil {
			return "", err
		}
	}
	h := sha256.New()
	_, err = io.Copy(h, content)
	return hex.EncodeToString(h.Sum(nil)), err
}
