//go:build released

package released

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
)

const (
	answerFile        = "answer.json" // in a recording, beside the release's files
	maxRecordingBytes = 1 << 20
	recordCommand     = "go test -tags released -timeout 0 ./test/released -record"
)

// recall returns what a release does by itself, and leaves the files that it stored in the empty
// folder dir. Both come from the test's recording, unless the release has to run.
//
// So act must write its own inputs, end its processes, and not use this checkout's programs. A test
// calls recall at most once for each release.
func recall[T any](t *testing.T, old *release, dir string, act func(old *built) T) (answer T) {
	t.Helper()
	if old.unrecorded {
		return act(old.build(t))
	}
	file := old.recording(t)
	archive, err := os.ReadFile(file)
	switch missing := errors.Is(err, fs.ErrNotExist); {
	case missing && *record:
		answer = act(old.build(t))
		save(t, file, dir, answer)
		return answer
	case missing:
		t.Fatalf("%s is missing: run `%s`, and commit the file", file, recordCommand)
	case *runAll:
		return act(old.build(t))
	}
	must(t, err)
	extract(t, archive, dir)
	redateKeys(t, dir)
	must(t, json.Unmarshal(read(t, dir, answerFile), &answer))
	return answer
}

// recording returns the path of a test's archive.
func (r *release) recording(t *testing.T) string {
	test, _, _ := strings.Cut(t.Name(), "/")
	return filepath.Join("testdata", "recorded", strconv.Itoa(r.number), test+".tar.zst")
}

// save archives an answer and the present content of dir. It writes the file once the test has passed.
func save(t *testing.T, file, dir string, answer any) {
	text, err := json.MarshalIndent(answer, "", "\t")
	must(t, err)
	write(t, dir, answerFile, string(text))
	archive := pack(t, dir)
	if len(archive) > maxRecordingBytes {
		t.Fatalf("%s would have %d bytes, want at most %d: use a smaller network or fewer images", file, len(archive), maxRecordingBytes)
	}
	t.Cleanup(func() {
		if !t.Failed() {
			must(t, os.MkdirAll(filepath.Dir(file), 0o755))
			must(t, os.WriteFile(file, archive, 0o644))
		}
	})
}

// leftOut names the output of processes, and the 8 MiB of random bytes that a store keeps for a full disk.
var leftOut = []string{"coordinator.log", "worker.log", "reserve"}

// pack archives a folder without owners and times. Equal files become links, which extract copies.
func pack(t *testing.T, dir string) []byte {
	var archive bytes.Buffer
	compressor, err := zstd.NewWriter(&archive, zstd.WithEncoderLevel(zstd.SpeedBetterCompression), zstd.WithWindowSize(32<<20))
	must(t, err)
	firstWith := map[string]string{} // by content
	w := tar.NewWriter(compressor)
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || slices.Contains(leftOut, entry.Name()) {
			return err
		}
		info, err := entry.Info()
		must(t, err)
		header := &tar.Header{Name: name, Mode: int64(info.Mode().Perm())}
		if entry.IsDir() {
			header.Typeflag = tar.TypeDir
			return w.WriteHeader(header)
		}
		content := read(t, dir, name)
		if temporary := filepath.Dir(dir); bytes.Contains(content, []byte(temporary)) {
			t.Errorf("%s names the folder %s, which a later run does not have", name, temporary)
		}
		if header.Linkname = firstWith[string(content)]; header.Linkname != "" {
			header.Typeflag = tar.TypeLink
			return w.WriteHeader(header)
		}
		firstWith[string(content)] = name
		header.Size = int64(len(content))
		must(t, w.WriteHeader(header))
		_, err = w.Write(content)
		return err
	}))
	must(t, errors.Join(w.Close(), compressor.Close()))
	return archive.Bytes()
}

func extract(t *testing.T, archive []byte, dir string) {
	decompressor, err := zstd.NewReader(bytes.NewReader(archive))
	must(t, err)
	defer decompressor.Close()
	for r := tar.NewReader(decompressor); ; {
		header, err := r.Next()
		if err == io.EOF {
			return
		}
		must(t, err)
		path, mode := filepath.Join(dir, header.Name), fs.FileMode(header.Mode)
		switch header.Typeflag {
		case tar.TypeDir:
			must(t, os.MkdirAll(path, mode))
		case tar.TypeLink:
			must(t, os.WriteFile(path, read(t, dir, header.Linkname), mode))
		default:
			content := make([]byte, header.Size)
			_, err := io.ReadFull(r, content)
			must(t, errors.Join(err, os.WriteFile(path, content, mode)))
		}
	}
}
