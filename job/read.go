package job

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"
)

// read reads the keys of a mapping. prefix is the mapping's path with a dot
// behind it, or "". If body is not a mapping, the error points at key.
func (f *File) read(prefix string, body, key ast.Node) error {
	entries, ok := entriesOf(body)
	if !ok {
		lines := "key: value lines (" + strings.Join(children(prefix), ", ") + ")"
		if shorthands[strings.TrimSuffix(prefix, ".")] != "" {
			return f.wrong(body, "%s: want text, or %s; if it is meant as text put it in quotes%s", describe(prefix, body), lines, several(body))
		}
		return f.wrong(key, "%s: want %s", describe(prefix, body), lines)
	}
	if i := slices.IndexFunc(entries, isSweep); i >= 0 && prefix == "" {
		return f.wrong(entries[i].Key, "this is a sweep of several jobs: run it with `coordinator job sweep FILE` or `coordinator train --sweep FILE`")
	}
	seen := map[string]ast.Node{}
	for _, e := range entries {
		name, ok := e.Key.(*ast.StringNode)
		if !ok {
			return f.wrong(e.Key, "%s is not a key of a job file", strings.TrimSpace(e.Key.String()))
		}
		if first := seen[name.Value]; first != nil {
			return f.wrong(name, "key %q is given twice, first in line %d: remove one", prefix+name.Value, first.GetToken().Position.Line)
		}
		seen[name.Value] = name
		if err := f.readEntry(prefix, name, e.Value); err != nil {
			return err
		}
	}
	if at := seen["layers"]; prefix == "model." && at != nil && seen["name"] != nil {
		return f.wrong(at, "model has a name and layers: leave one of them out")
	}
	return nil
}

// within is an error that points at a part of a key's value.
type within struct {
	node ast.Node
	error
}

func (f *File) readEntry(prefix string, name *ast.StringNode, value ast.Node) error {
	path := prefix + name.Value
	k := lookup(path)
	if k == nil && group(path) == "" {
		return f.wrong(name, "%w", unknown(path, prefix))
	}
	if value == nil || value.Type() == ast.NullType {
		return f.wrong(name, "%s has no value: give one, or leave the key out for its default", path)
	}
	if k != nil {
		f.note(path, value)
		err, at := k.set(f, value), within{node: value}
		if errors.As(err, &at) {
			err = at.error
		}
		if err != nil {
			return f.wrong(at.node, "%w", err)
		}
		return nil
	}
	if text, ok := value.(*ast.StringNode); ok && shorthands[path] != "" {
		f.note(path, value)
		f.note(shorthands[path], value)
		f.setShort(lookup(shorthands[path]), text.Value)
		return nil
	}
	f.note(path, name)
	return f.read(path+".", value, name)
}

// setShort sets a group that is written as one text, such as data: digits.
func (f *File) setShort(k *key, value string) {
	switch k.path {
	case "data.name":
		dir := ""
		if f.Overridden("data.dir") { // overrides do not undo each other
			dir = f.Data.Dir
		}
		f.Data = Source{Dir: dir, Table: Table{TargetColumn: f.Data.Table.TargetColumn}} // files cannot tell what a job predicts
		f.origin = f.origin.without("data.validation")                                   // the new set may need a split
	case "schedule.type":
		f.Schedule = Default().Schedule
	}
	k.setText(f, value)
}

// note records the position of a key's value.
func (f *File) note(path string, n ast.Node) {
	if f.origin != nil {
		f.origin.at[path] = position(f.origin.filename, n.GetToken())
	}
}

// noteGroup records that an override of a group set the keys in it.
func (f *File) noteGroup(path string, body ast.Node) {
	entries, _ := entriesOf(body)
	for _, e := range entries {
		key := path + "." + scalar(e.Key) // without the quotes of JSON
		f.origin.at[key], f.origin.overridden[key] = f.origin.at[path], true
		f.noteGroup(key, e.Value)
	}
}

// wrong returns an error with the position of n. For an override it has no
// position.
func (f *File) wrong(n ast.Node, format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	if f.origin == nil {
		return err
	}
	return fmt.Errorf("%s: %w", position(f.origin.filename, n.GetToken()), err)
}
