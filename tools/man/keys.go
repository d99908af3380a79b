package main

import (
	"regexp"
	"slices"
	"strings"
)

// keysFile is the Markdown file of the only help topic, which lists the keys of job files.
const keysFile = "job-keys.md"

// An item is a line of a topic, with the lines that are indented below it.
type item struct {
	text  string
	below []item
}

func parseItems(lines []string) (items []item) {
	indent := func(line string) int { return len(line) - len(strings.TrimLeft(line, " ")) }
	for len(lines) > 0 {
		end := 1
		for end < len(lines) && indent(lines[end]) > indent(lines[0]) {
			end++
		}
		items = append(items, item{strings.TrimSpace(lines[0]), parseItems(lines[1:end])})
		lines = lines[end:]
	}
	return items
}

// keysMarkdown renders the topic as its introduction, links to its sections, and the sections.
func keysMarkdown(p page) string {
	parts := []string{"# Job keys", notice(p.words[0] + " help " + strings.Join(p.words[1:], " "))}
	var contents string
	var sections []string
	for _, it := range parseItems(strings.Split(p.description, "\n")) {
		if len(it.below) == 0 {
			parts = append(parts, plain(it.text))
			continue
		}
		title := strings.TrimSuffix(it.text, ":")
		contents += "- " + link(title, title) + "\n"
		sections = append(sections, "## "+title, sectionTables(it.below))
	}
	return document(slices.Concat(parts, []string{contents}, sections))
}

var typeAndDefault = regexp.MustCompile(`^Type: (.*)\. Default: (.*)\.$`)

// cells returns a key's meaning, type and default. It returns nil for a type of layer or transform,
// whose meaning is followed by its keys.
func (it item) cells() []string {
	m := typeAndDefault.FindStringSubmatch(it.below[len(it.below)-1].text)
	if m == nil {
		return nil
	}
	return []string{plain(it.below[0].text), plain(m[1]), plain(m[2])}
}

// sectionTables renders a section, which lists either keys or types.
func sectionTables(items []item) string {
	if items[0].cells() == nil {
		return typeTables(items)
	}
	return keyTables(items)
}

// keyTables renders a table of the top-level keys, then one for each group such as optimizer.
func keyTables(keys []item) string {
	groups, rows := []string{""}, map[string]string{}
	for _, key := range keys {
		group := key.text[:max(0, strings.Index(key.text, "."))]
		if !slices.Contains(groups, group) {
			groups = append(groups, group)
		}
		rows[group] += tableRow(slices.Concat([]string{"`" + key.text + "`"}, key.cells())...)
	}
	var parts []string
	for _, group := range groups {
		if group != "" {
			parts = append(parts, "### "+group)
		}
		parts = append(parts, table(rows[group], "key", "meaning", "type", "default"))
	}
	return document(parts)
}

// typeTables renders a table of the types, and an alphabetical one of their keys.
// Types that describe a key alike share its row.
func typeTables(types []item) string {
	type keyRow struct{ name, meaning, kind, defaultValue string }
	var typeRows, keyRows string
	var keys []keyRow
	owners := map[keyRow][]string{}
	for _, t := range types {
		var names []string
		for _, key := range t.below[1:] {
			cells := key.cells()
			row := keyRow{"`" + key.text + "`", cells[0], cells[1], cells[2]}
			if owners[row] == nil {
				keys = append(keys, row)
			}
			owners[row] = append(owners[row], t.text)
			names = append(names, row.name)
		}
		typeRows += tableRow("`"+t.text+"`", plain(t.below[0].text), strings.Join(names, ", "))
	}
	slices.SortStableFunc(keys, func(a, b keyRow) int { return strings.Compare(a.name, b.name) })
	for _, row := range keys {
		keyRows += tableRow(row.name, strings.Join(owners[row], ", "), row.meaning, row.kind, row.defaultValue)
	}
	return document([]string{table(typeRows, "name", "meaning", "keys"), table(keyRows, "key", "of", "meaning", "type", "default")})
}
