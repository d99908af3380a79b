package job

import (
	"fmt"
	"slices"

	"github.com/goccy/go-yaml/ast"

	"convoy/internal/transform"
)

// transformsKey is augment.transforms. Package transform has the table of its steps.
func transformsKey(meaning string) key {
	k := fieldKey(transform.Key, "list of transforms, or none", func(f *File) *string { return &f.Augment.Transforms }, readTransforms, checkTransforms, meaning)
	k.written = func(f *File) string {
		steps, err := transform.Parse(f.Augment.Transforms)
		if err != nil {
			return quoted(f.Augment.Transforms) // Check rejects it
		}
		return itemLines(steps)
	}
	return k
}

// readTransforms returns the canonical text of a list.
func readTransforms(path string, n ast.Node) (string, error) {
	if scalar(n) == "none" {
		return "", nil
	}
	value, err := untyped(path, n)
	if err != nil {
		return "", err
	}
	steps, err := transform.Read(value)
	return steps.String(), err
}

// untyped returns a node as a string, a []any or a map[string]any.
func untyped(path string, n ast.Node) (_ any, err error) {
	if text, ok := textIn(n); ok {
		return dashes.Replace(text), nil
	}
	if list, ok := n.(*ast.SequenceNode); ok {
		items := make([]any, len(list.Values))
		for i, item := range list.Values {
			if items[i], err = untyped(fmt.Sprintf("%s[%d]", path, i), item); err != nil {
				return nil, err
			}
		}
		return items, nil
	}
	entries, ok := entriesOf(n)
	if !ok {
		return nil, within{n, fmt.Errorf("%s: give a value, or leave it out", describe(path, n))}
	}
	values := map[string]any{}
	for _, e := range entries {
		name := scalar(e.Key)
		at := path + "." + clip(name)
		if values[name] != nil {
			return nil, within{e.Key, fmt.Errorf("key %q is given twice: remove one", at)}
		}
		if e.Value == nil {
			return nil, within{e.Key, fmt.Errorf("%s has no value: give one, or leave it out", at)}
		}
		if values[name], err = untyped(at, e.Value); err != nil {
			return nil, err
		}
	}
	return values, nil
}

func checkTransforms(f *File) error {
	steps, err := transform.Parse(f.Augment.Transforms)
	if err == nil && steps.String() != f.Augment.Transforms {
		return fmt.Errorf("%s is not in its canonical form: write %q, or use File.Set", transform.Key, steps)
	}
	return err
}

// fitsStored returns an error if the transforms do not suit the stored images of d.
func (a Augment) fitsStored(d Data) error {
	steps, err := transform.Parse(a.Transforms)
	if err != nil {
		return err
	}
	if d.Photos != (Reduction{}) {
		d.Height, d.Width = 0, 0
	}
	return steps.Fits(d.Channels, d.Height, d.Width)
}

// statesAugmentation reports whether the job says all about its augmentation, so that it gets no default one. That
// is the meaning of a list of transforms, even an empty one, and of augment: {}.
func (f *File) statesAugmentation() bool {
	isEmpty := f.Gives("augment") && !slices.ContainsFunc(keysUnder("augment."), func(k *key) bool { return f.Gives(k.path) })
	return isEmpty || f.Gives(transform.Key) || f.Augment.Transforms != ""
}
