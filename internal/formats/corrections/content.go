package corrections

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Content identifies the bytes of a file. The size finds a moved file without reading all others. The zero
// value means that the content is not known.
type Content struct {
	size int64
	sum  [16]byte // the first half of the SHA-256
}

func (c Content) known() bool { return c != Content{} }

// String returns the cell of a table.
func (c Content) String() string {
	if !c.known() {
		return ""
	}
	return fmt.Sprintf("%d:%x", c.size, c.sum)
}

func parseContent(cell string) (c Content, _ error) {
	if cell == "" {
		return c, nil
	}
	size, digits, _ := strings.Cut(cell, ":")
	sum, err := hex.DecodeString(digits)
	if err != nil || len(sum) != len(c.sum) {
		return c, errors.New("not a hash")
	}
	c.sum = [len(c.sum)]byte(sum)
	c.size, err = strconv.ParseInt(size, 10, 64)
	return c, err
}

// Photos reads the files of a data set, each only once unless it changes. It is safe for concurrent use. A nil
// Photos has no file.
type Photos struct {
	Files fs.StatFS // by their paths below the set's folder
	read  sync.Map  // a reading for each path
}

type reading struct {
	Content
	modified time.Time
}

// OnDisk returns the Photos whose paths on this machine a function gives. That returns "" for images without a file.
func OnDisk(path func(file string) string) *Photos { return &Photos{Files: located(path)} }

type located func(file string) string

func (path located) Open(file string) (fs.File, error)     { return os.Open(path(file)) }
func (path located) Stat(file string) (fs.FileInfo, error) { return os.Stat(path(file)) }

// stat returns nil unless there is a regular file. Opening a pipe would wait.
func (p *Photos) stat(file string) fs.FileInfo {
	if p == nil {
		return nil
	}
	if info, err := p.Files.Stat(file); err == nil && info.Mode().IsRegular() {
		return info
	}
	return nil
}

// Has reports whether a file exists.
func (p *Photos) Has(file string) bool { return p.stat(file) != nil }

// Content returns that of a file, or the zero value if that cannot be read.
func (p *Photos) Content(file string) Content {
	info := p.stat(file)
	if info == nil {
		return Content{}
	}
	earlier, _ := p.read.Load(file)
	if r, is := earlier.(reading); is && r.size == info.Size() && r.modified.Equal(info.ModTime()) {
		return r.Content
	}
	f, err := p.Files.Open(file)
	if err != nil {
		return Content{}
	}
	defer func() { _ = f.Close() }() // nothing was written
	hash := sha256.New()
	var c Content
	if c.size, err = io.Copy(hash, f); err != nil {
		return Content{}
	}
	copy(c.sum[:], hash.Sum(nil))
	p.read.Store(file, reading{c, info.ModTime()})
	return c
}
