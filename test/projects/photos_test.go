//go:build long

package projects

import (
	"bytes"
	"errors"
	"fmt"
	"image"
	"image/png"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/formats/corrections"
)

// A layout is a way to store labels and patients.
type layout struct {
	name     string
	table    bool     // labels.csv has the labels, and a column of patients
	patients bool     // a patient has several photos
	flags    []string // that name the patients
}

var layouts = []layout{
	{name: "class folders"},
	{name: "patients in the names", patients: true, flags: []string{"--group-pattern", "(p[0-9]+)_"}},
	{name: "a table with named patients", table: true, patients: true, flags: []string{"--group-column", "patient"}},
	{name: "a table with unnamed patients", table: true, patients: true},
}

var classNames = []string{"ash", "beech", "cedar", "date palm", "elm"}

type photo struct {
	shows, given string // classes
	patient      int
	rowless      bool // its table does not list it
}

// A folder is a data set, and what the user knows about it.
type folder struct {
	dir    string
	photos map[string]*photo
	fixes  map[string]corrections.Correction
}

func newFolder(dir string) *folder {
	return &folder{dir, map[string]*photo{}, map[string]corrections.Correction{}}
}

// labels returns the label of each photo that is an example.
func (f *folder) labels() map[string]string {
	labels := map[string]string{}
	for file, p := range f.photos {
		switch c, corrected := f.fixes[file]; {
		case p.rowless || c.Exclude:
		case corrected:
			labels[file] = c.Labels[0]
		default:
			labels[file] = p.given
		}
	}
	return labels
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// add gives a folder the photos of some patients. One in ten has a wrong label.
func (p *project) add(f *folder, class string, patients int, rowless bool) {
	for range patients {
		p.patients++
		for view := range 3 {
			if !p.layout.patients {
				p.patients++
			}
			added := &photo{class, class, p.patients, rowless}
			if p.random.IntN(10) == 0 {
				added.given = pick(p, p.classes)
			}
			file := fmt.Sprintf("%08x.png", p.random.Uint32())
			if p.layout.patients && !p.layout.table {
				file = fmt.Sprintf("p%d_%d.png", p.patients, view)
			}
			if !p.layout.table {
				file = path.Join(added.given, file)
			}
			f.photos[file] = added
			p.write(path.Join(f.dir, file), p.draw(class))
		}
	}
	p.writeTable(f)
}

// draw returns noise with a faint bar, whose place tells the class. A short training makes some mistakes.
func (p *project) draw(class string) []byte {
	const side = 28
	m, top, strength := image.NewGray(image.Rect(0, 0, side, side)), 2+5*slices.Index(classNames, class), p.random.IntN(110)
	for i := range m.Pix {
		if m.Pix[i] = byte(p.random.IntN(140)); i/side >= top && i/side < top+4 {
			m.Pix[i] += byte(strength)
		}
	}
	var b bytes.Buffer
	p.must(png.Encode(&b, m))
	return b.Bytes()
}

func (p *project) write(file string, content []byte) {
	file = filepath.Join(p.dir, file)
	p.must(errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, content, 0o644)))
}

func (p *project) writeTable(f *folder) {
	if !p.layout.table {
		return
	}
	rows := []string{"file,label,patient"}
	for _, file := range sortedKeys(f.photos) {
		if photo := f.photos[file]; !photo.rowless {
			rows = append(rows, fmt.Sprintf("%s,%s,P%d", file, photo.given, photo.patient))
		}
	}
	p.write(path.Join(f.dir, "labels.csv"), []byte(strings.Join(rows, "\n")+"\n"))
}

// correct mends some wrong labels, excludes a few photos, and takes some corrections back.
func (p *project) correct(f *folder) {
	place, err := corrections.Of(filepath.Join(p.dir, f.dir), "")
	p.must(err)
	excludes := p.random.IntN(2) == 0
	p.must(place.Update(func(table *corrections.Table) error {
		for _, file := range sortedKeys(f.photos) {
			photo := f.photos[file]
			_, corrected := f.fixes[file]
			switch luck := p.random.IntN(30); {
			case photo.rowless:
			case corrected && luck < 8:
				delete(f.fixes, file)
				table.Remove(file)
			case excludes && luck == 29:
				f.fixes[file] = corrections.Correction{Exclude: true}
				table.Put(file, f.fixes[file], corrections.Basis{})
			case luck == 28, photo.given != photo.shows && luck < 20:
				f.fixes[file] = corrections.Correction{Labels: []string{photo.shows}}
				table.Put(file, f.fixes[file], corrections.Basis{})
			}
		}
		return nil
	}))
}
