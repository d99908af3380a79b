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
		sections = append(sections, "## "+title, keyTables(it.below))
	}
	return document(slices.Concat(parts, []string{contents}, sections))
}

var typeAndDefault = regexp.MustCompile(`^Type: (.*)\. Default: (.*)\.$`)

// keyTables renders a table of the top-level keys, then one for each group such as optimizer.
// The first line below an item is its meaning. A key's type and default follow, or a layer's keys.
func keyTables(items []item) string {
	groups, rows := []string{""}, map[string]string{}
	var parts []string
	for _, it := range items {
		meaning := plain(it.below[0].text)
		m := typeAndDefault.FindStringSubmatch(it.below[len(it.below)-1].text)
		if m == nil {
			parts = append(parts, "### "+it.text, meaning, keyTables(it.below[1:]))
			continue
		}
		group := it.text[:max(0, strings.Index(it.text, "."))]
		if !slices.Contains(groups, group) {
			groups = append(groups, group)
		}
		rows[group] += tableRow("`"+it.text+"`", meaning, plain(m[1]), plain(m[2]))
	}
	for _, group := range groups {
		if group != "" {
			parts = append(parts, "### "+group)
		}
		parts = append(parts, table(rows[group], "key", "meaning", "type", "default"))
	}
	return document(parts)
}
