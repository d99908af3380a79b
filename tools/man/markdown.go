package main

import (
	"regexp"
	"slices"
	"strings"
)

// markdownFiles returns the Markdown pages by file name.
func markdownFiles(pages []page) map[string]string {
	files := map[string]string{}
	var programs, sections []string
	shared := findShared(pages)
	for _, p := range pages {
		if p.topic {
			files[keysFile] = keysMarkdown(p)
			continue
		}
		if len(p.words) == 1 {
			programs = append(programs, p.markdownLink())
		}
		sections = append(sections, p.markdown(shared))
	}
	intro := "This page lists all commands and flags of " + strings.Join(programs, " and ") + ". " +
		"A command's section describes its own flags, and links to the " + link("shared flags", sharedTitle) + " that it also takes."
	files["commands.md"] = document(slices.Concat([]string{"# Commands", notice("--help"), intro}, sections, shared.markdown()))
	return files
}

func notice(source string) string {
	return "> Generated from `" + source + "`. Do not edit this page: change the help text and run `make reference`."
}

func (p page) markdownLink() string {
	if p.topic {
		return "[" + p.words[0] + " help " + strings.Join(p.words[1:], " ") + "](" + keysFile + ")"
	}
	return link(p.title(), p.title())
}

// link returns a link to a heading of the same page.
func link(text, heading string) string {
	return "[" + text + "](#" + strings.ToLower(strings.ReplaceAll(heading, " ", "-")) + ")"
}

// markdown returns a command's section.
func (p page) markdown(shared sharedFlags) string {
	var usage, common []string
	for line := range strings.Lines(strings.TrimSpace(p.usage)) {
		usage = append(usage, "`"+strings.TrimSpace(line)+"`")
	}
	var below string
	for _, sub := range p.below {
		below += tableRow(sub.markdownLink(), plain(sub.summary))
	}
	parts := []string{
		strings.Repeat("#", max(2, len(p.words))) + " " + p.title(), "Usage: " + strings.Join(usage, " or "),
		paragraphs(p.description), code(p.examples), table(below, "command", "purpose"),
	}
	own, taken := shared.split(p.flags)
	for _, f := range p.flags {
		if f.group == commonFlags {
			common = append(common, "`"+f.long()+"`")
		}
	}
	if len(common) > 0 {
		parts = append(parts, "Common flags: "+strings.Join(common, ", ")+".")
	}
	for _, group := range grouped(own) {
		var rows string
		for _, f := range group {
			rows += tableRow("`"+f.name+"`", plain(f.meaning)+shared.difference(f, taken))
		}
		parts = append(parts, table(rows, group[0].group, "meaning"))
	}
	return document(append(parts, shared.links(taken)))
}

func document(parts []string) (text string) {
	for _, part := range parts {
		if part = strings.Trim(part, "\n"); part != "" {
			text += part + "\n\n"
		}
	}
	return strings.TrimSuffix(text, "\n")
}

func table(rows string, headings ...string) string {
	if rows == "" {
		return ""
	}
	return tableRow(headings...) + strings.Repeat("|---", len(headings)) + "|\n" + rows
}

func tableRow(cells ...string) (row string) {
	for _, cell := range cells {
		row += "| " + strings.ReplaceAll(cell, "|", `\|`) + " "
	}
	return row + "|\n"
}

var margin = regexp.MustCompile(`(?m)^  `)

// code fences indented text.
func code(text string) string {
	if text = strings.Trim(text, "\n"); text == "" {
		return ""
	}
	return "```\n" + margin.ReplaceAllString(text, "") + "\n```\n"
}

// paragraphs fences indented lines, which are tables or commands.
func paragraphs(text string) (out string) {
	blocks := indented.FindAllString(text, -1)
	for i, between := range indented.Split(text, -1) {
		if out += plain(between); i < len(blocks) {
			out += code(blocks[i])
		}
	}
	return out
}

var markup = regexp.MustCompile("`[^`]*`|--[a-z][a-z0-9-]*|[\\\\*<>~\\[]")

// plain escapes what Markdown would read as markup, except in code. It formats flags as code.
func plain(text string) string {
	return markup.ReplaceAllStringFunc(text, func(s string) string {
		if strings.HasPrefix(s, "`") {
			return s
		}
		if strings.HasPrefix(s, "--") {
			return "`" + s + "`"
		}
		return `\` + s
	})
}
