package checkpoint

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"convoy/internal/job/card"
	"convoy/internal/modelfile/statefile"
	"convoy/job"
)

// withCard writes the sample with these names of classes.
func withCard(t *testing.T, names []string) (path string, m Meta) {
	s, m := sample(0.9)
	m.Recipe.Data.Classes = len(names)
	m.Card = card.New(m.Recipe, m.Step, job.Input{Normalize: job.NormalizeSet}, names, []float64{1.0 / 3}, []float64{1.0 / 7})
	path = filepath.Join(t.TempDir(), "a.safetensors")
	mustWrite(t, path, s, m)
	return path, m
}

func TestCardIsReadBackAndSealed(t *testing.T) {
	path, want := withCard(t, []string{"cat", "dog"})
	s, _ := sample(0.9)
	if got, err := Load(path, s.Blank()); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v; want %+v", got, err, want)
	}
	if err := os.WriteFile(path, bytes.Replace(content(t, path), []byte("cat"), []byte("cow"), 1), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := About(path); !errors.Is(err, ErrDamaged) {
		t.Errorf("with a changed name: %v", err)
	}
}

// A manifest can have more names than a header. Such a job must still write its checkpoints.
func TestNamesThatDoNotFitAreLeftOut(t *testing.T) {
	name := strings.Repeat("<", 200) // 7 bytes each, as JSON in JSON
	path, want := withCard(t, slices.Repeat([]string{name}, statefile.MaxNames/(7*len(name))))
	want.Card.Classes = nil
	if got, err := About(path); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("a file of %d bytes, %v; want the whole card but for the names", len(content(t, path)), err)
	}
}
