package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

func firstRunPart() part {
	return part{
		name: "first-run", page: speedPage, subjects: []string{"readme"}, measure: firstRun,
		columns: append(labels("command"), figure("downloads, MB", "mb"), figure("the first time, minutes", "first"), figure("again, seconds", "again")),
	}
}

// firstRun times README's two commands in a new clone, with empty caches and then again. It has one
// turn, which takes a quarter of an hour.
func firstRun(ctx context.Context, _ *machine, _ string) (rows []row, err error) {
	err = inScratch(func(dir string) (err error) {
		s := stranger{clone: filepath.Join(dir, "convoy"), modules: filepath.Join(dir, "modules"), cache: filepath.Join(dir, "cache")}
		if err := pinned(ctx, "git", "clone", "--quiet", ".", s.clone).Run(); err != nil {
			return fmt.Errorf("git clone: %w", err)
		}
		defer func() { err = errors.Join(err, s.run(context.WithoutCancel(ctx), "go clean -modcache")) }() // its files are read-only
		for _, command := range []string{"go run ./cmd/coordinator train", "go test ./..."} {
			r, err := s.measure(ctx, command)
			if err != nil {
				return err
			}
			rows = append(rows, r)
		}
		return nil
	})
	return rows, err
}

// A stranger has a clone, and Go's two caches for it alone.
type stranger struct{ clone, modules, cache string }

func (s stranger) run(ctx context.Context, command string) error {
	c := pinned(ctx, strings.Fields(command)...)
	c.Dir, c.Stdout, c.Env = s.clone, os.Stderr, append(os.Environ(), "GOMODCACHE="+s.modules, "GOCACHE="+s.cache, "GOFLAGS=")
	if err := c.Run(); err != nil {
		return fmt.Errorf("%s: %w", command, err)
	}
	return nil
}

func (s stranger) measure(ctx context.Context, command string) (row, error) {
	r, before := newRow("`"+command+"`"), s.downloaded()
	var took [2]time.Duration
	for i := range took {
		began := time.Now()
		err := s.run(ctx, command)
		took[i] = time.Since(began)
		if err := errors.Join(err, s.run(ctx, "go clean -testcache")); err != nil {
			return r, err
		}
	}
	r.add("mb", float64(s.downloaded()-before)/1e6)
	r.add("first", took[0].Minutes())
	r.add("again", took[1].Seconds())
	return r, nil
}

// downloaded returns the bytes of the modules' archives.
func (s stranger) downloaded() (bytes int64) {
	_ = filepath.WalkDir(filepath.Join(s.modules, "cache", "download"), func(path string, d fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".zip" {
			return err // the folder is missing before the first download
		}
		info, err := d.Info()
		if err == nil {
			bytes += info.Size()
		}
		return err
	})
	return bytes
}
