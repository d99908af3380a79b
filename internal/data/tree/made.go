package tree

import (
	"io"
	"io/fs"
	"time"
)

// Made is an fs.FS of the files in a spool.
type Made map[string]*io.SectionReader

func (s Made) Open(name string) (fs.File, error) {
	content := s[name]
	if content == nil {
		return nil, fs.ErrNotExist
	}
	return madeFile{io.NewSectionReader(content, 0, content.Size()), name}, nil
}

// madeFile is its own fs.FileInfo.
type madeFile struct {
	*io.SectionReader
	name string
}

func (f madeFile) Stat() (fs.FileInfo, error) { return f, nil }

func (f madeFile) Close() error { return nil }

func (f madeFile) Name() string { return f.name }

func (f madeFile) Mode() fs.FileMode { return 0o444 }

func (f madeFile) ModTime() time.Time { return time.Time{} }

func (f madeFile) IsDir() bool { return false }

func (f madeFile) Sys() any { return nil }
