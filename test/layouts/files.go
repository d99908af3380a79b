package layouts

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"encoding/binary"
	"fmt"
	"image"
	"image/png"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sync"
	"testing/fstest"

	"convoy/digest"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

var pictures sync.Map // by number

// picture returns a grey PNG of 4×4 whose first pixels hold a number.
func picture(number int) []byte {
	if b, ok := pictures.Load(number); ok {
		return b.([]byte)
	}
	m := image.NewGray(image.Rect(0, 0, 4, 4))
	for k := range m.Pix {
		m.Pix[k] = byte(noise(number, uint64(100+k), 256))
	}
	binary.BigEndian.PutUint32(m.Pix, uint32(number))
	var b bytes.Buffer
	check(png.Encode(&b, m))
	pictures.Store(number, b.Bytes())
	return b.Bytes()
}

// tarsOf packs each folder into a tar file.
func tarsOf(files map[string][]byte) map[string][]byte {
	folders, tars := map[string]fstest.MapFS{}, map[string][]byte{}
	for name, content := range files {
		if folders[path.Dir(name)] == nil {
			folders[path.Dir(name)] = fstest.MapFS{}
		}
		folders[path.Dir(name)][path.Base(name)] = &fstest.MapFile{Data: content}
	}
	for name, folder := range folders {
		var b bytes.Buffer
		w := tar.NewWriter(&b)
		check(w.AddFS(folder))
		check(w.Close())
		tars[name+".tar"] = b.Bytes()
	}
	return tars
}

func zipOf(files map[string][]byte) []byte {
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		must(must(w.CreateHeader(&zip.FileHeader{Name: name})).Write(files[name]))
	}
	check(w.Close())
	return b.Bytes()
}

// Sum identifies the files that Write stores.
func (l *Layout) Sum() digest.Sum { return digest.Of(fmt.Append(zipOf(l.files), l.zipped)) }

// Write stores the set in dir, and returns its folder or its archive.
func (l *Layout) Write(dir string) string {
	root := filepath.Join(dir, "set")
	if l.zipped {
		writeFile(root+".zip", zipOf(l.files))
		return root + ".zip"
	}
	for name, content := range l.files {
		writeFile(filepath.Join(root, name), content)
	}
	return root
}

func writeFile(path string, content []byte) {
	check(os.MkdirAll(filepath.Dir(path), 0o755))
	check(os.WriteFile(path, content, 0o644))
}
