package platform

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

func TestFailedReplaceLeavesOnlyTheOldFile(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "file")
	if err := WriteFile(path, []byte("old"), 0o644); err != nil {
		t.Fatal(err)
	}
	err := Replace(path, 0o644, func(f *os.File) error {
		_, err := f.WriteString("half")
		return errors.Join(err, io.ErrUnexpectedEOF)
	})
	content, _ := os.ReadFile(path)
	if files, _ := os.ReadDir(dir); !errors.Is(err, io.ErrUnexpectedEOF) || string(content) != "old" || len(files) != 1 {
		t.Errorf("error %v, content %q, files %v", err, content, files)
	}
	err = WriteFile(filepath.Join(dir, "missing", "file"), nil, 0o600)
	if !errors.As(err, new(CreateError)) || !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without a folder: %v", err)
	}
}

// brokenFile logs its operations, and fails one.
type brokenFile struct {
	fail string
	log  []string
}

func (f *brokenFile) do(operation string) error {
	f.log = append(f.log, operation)
	if operation == f.fail {
		return io.ErrShortWrite
	}
	return nil
}

func (f *brokenFile) Sync() error  { return f.do("sync") }
func (f *brokenFile) Close() error { return f.do("close") }

func TestCommitRenamesOnlyADurableFile(t *testing.T) {
	for fail, want := range map[string]string{
		"": "write sync close rename", "write": "write close", "sync": "write sync close",
		"close": "write sync close", "rename": "write sync close rename",
	} {
		temp, f := filepath.Join(t.TempDir(), "temp"), &brokenFile{fail: fail}
		if err := os.WriteFile(temp, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		err := Commit(f, temp, f.do("write"), func() error { return f.do("rename") })
		_, gone := os.Stat(temp)
		if got, failed := strings.Join(f.log, " "), fail != ""; got != want || errors.Is(err, io.ErrShortWrite) != failed || (gone != nil) != failed {
			t.Errorf("if %q fails: %s, error %v, the temporary file: %v", fail, got, err, gone)
		}
	}
}

func TestSecretStaysOutOfAnOpenFile(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("files have no modes")
	}
	for mode, want := range map[fs.FileMode]string{0o600: "secret", 0o700: "secret", 0o640: "", 0o604: "", 0o777: ""} {
		f, err := os.Create(filepath.Join(t.TempDir(), "key"))
		if err = errors.Join(err, f.Chmod(mode)); err != nil {
			t.Fatal(err)
		}
		err = errors.Join(writeIfPrivate(f, "key", []byte("secret")), f.Close())
		if got, _ := os.ReadFile(f.Name()); string(got) != want || (err != nil) != (want == "") {
			t.Errorf("mode %v: the file has %q, and the error is %v", mode, got, err)
		}
	}
}
