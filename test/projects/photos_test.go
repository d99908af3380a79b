//go:build long

package projects

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"image"
	"image/png"
	"iter"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"convoy/data"
	"convoy/internal/formats/corrections"
	"convoy/internal/text"
)

// A layout is a way to store labels and patients.
type layout struct {
	name     string
	table    bool     // labels.csv has the labels, and a column of patients
	patients bool     // a patient has several photos
	flags    []string // that name the patients
	splits   bool     // the set has its own test split, in folders or in a column
	python   bool     // convoy.train gets a list of the files
}

var layouts = []layout{
	{name: "class folders"},
	{name: "patients in the names", patients: true, flags: []string{"--group-pattern", "(p[0-9]+)_"}},
	{name: "a table with named patients", table: true, patients: true, flags: []string{"--group-column", "patient"}},
	{name: "a table with unnamed patients", table: true, patients: true},
	{name: "train and test folders", splits: true},
	{name: "a table with splits", table: true, splits: true},
	{name: "a list in Python", python: true},
	{name: "a list with patients in Python", python: true, patients: true, flags: []string{"--group-pattern", "(p[0-9]+)_"}},
}

var classNames = []string{"ash", "beech", "cedar", "date palm", "elm"}

type photo struct {
	shows, given string // classes
	patient      int
	rowless      bool   // its table does not list it
	split        string // "" unless its set has its own splits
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

// evaluated returns the labels of the photos that commands score: all, or those of the set's own test split.
func (f *folder) evaluated() map[string]string {
	labels := f.labels()
	maps.DeleteFunc(labels, func(file, _ string) bool { return f.photos[file].split == data.Train })
	return labels
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// add gives a folder the photos of some patients. One in ten has a wrong label.
func (p *project) add(f *folder, class string, patients int, rowless bool) {
	for i := range patients {
		for name, added := range p.visit(class) {
			if added.rowless = rowless; p.random.IntN(10) == 0 {
				added.given = pick(p, p.classes)
			}
			if p.layout.splits && f == p.set {
				added.split = cmp.Or(text.If(i%4 == 3, data.Test), data.Train)
			}
			if !p.layout.table {
				name = path.Join(added.split, added.given, name)
			}
			f.photos[name] = added
			p.write(path.Join(f.dir, name), p.draw(class))
		}
	}
	p.writeTable(f)
}

// visit yields three new photos of a class with their names. They are of one patient if the layout has patients.
func (p *project) visit(class string) iter.Seq2[string, *photo] {
	return func(yield func(string, *photo) bool) {
		p.patients++
		for view := range 3 {
			if !p.layout.patients {
				p.patients++
			}
			name := fmt.Sprintf("%08x.png", p.random.Uint32())
			if p.layout.patients && !p.layout.table {
				name = fmt.Sprintf("p%d_%d.png", p.patients, view)
			}
			if !yield(name, &photo{shows: class, given: class, patient: p.patients}) {
				return
			}
		}
	}
}

// sortIn lets a model sort new photos into the set. They could not train if a table has the labels, so
// the command must refuse that. The next run's list shows where the copies are.
func (p *project) sortIn(m *model) {
	arrived := newFolder(fmt.Sprint("arrived", p.patients))
	for _, class := range p.classes {
		for name, added := range p.visit(class) {
			arrived.photos[name] = added
			p.write(path.Join(arrived.dir, name), p.draw(class))
		}
	}
	out, notes, err := p.try(fmt.Sprintf("coordinator model predict %s %s --as-is --sort-into %s", m.dir, arrived.dir, p.set.dir))
	p.tally.count("sorted folders", err == nil)
	if (err != nil) != p.layout.table {
		p.t.Fatalf("sorting ends with %v\n%s%s", err, notes, out)
	} else if err != nil {
		return
	}
	for name, answer := range p.predict(m.dir, arrived) {
		added := arrived.photos[name]
		added.given, added.split = answer, text.If(p.layout.splits, data.Train)
		p.set.photos[path.Join(added.split, answer, name)] = added
	}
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
	splits := p.layout.splits && f == p.set
	rows := []string{"file,label,patient" + text.If(splits, ",split")}
	for _, file := range sortedKeys(f.photos) {
		if photo := f.photos[file]; !photo.rowless {
			rows = append(rows, fmt.Sprintf("%s,%s,P%d", file, photo.given, photo.patient)+text.If(splits, ","+photo.split))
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
