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
	shared, said := findShared(pages), firstUses{}
	for _, p := range pages {
		if p.topic {
			files[keysFile] = keysMarkdown(p)
			continue
		}
		if len(p.words) == 1 {
			programs = append(programs, p.markdownLink())
		}
		sections = append(sections, p.markdown(shared, said))
	}
	intro := "This page lists all commands and flags of " + strings.Join(programs, " and ") + ". " +
		"A command's section describes its own flags, and links to the " + link("shared flags", sharedTitle) + " that it also takes. " +
		"On the command line, `-h` shows only the common ones."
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
func (p page) markdown(shared sharedFlags, said firstUses) string {
	var below, flags string
	for _, sub := range p.below {
		to := link(sub.words[len(sub.words)-1], sub.title())
		if sub.topic {
			to = sub.markdownLink()
		}
		below += tableRow(to, plain(sub.summary))
	}
	own, taken := shared.split(p.flags)
	for _, f := range own {
		flags += tableRow("`"+f.name+"`", plain(f.meaning)+shared.difference(f, taken))
	}
	return document([]string{
		strings.Repeat("#", max(2, len(p.words))) + " " + p.title(), p.usageLine(), said.description(p), p.exampleBlock(),
		table(below, "command", "purpose"), table(flags, "flag", "meaning"), shared.links(taken),
	})
}

// usageLine returns the command's usage, or "" if it has no arguments and so would repeat the heading.
func (p page) usageLine() string {
	var forms []string
	for line := range strings.Lines(strings.TrimSpace(p.usage)) {
		if form := strings.TrimSpace(line); form != p.title()+" [flags]" && form != p.title()+" [command]" {
			forms = append(forms, "`"+form+"`")
		}
	}
	if len(forms) == 0 {
		return ""
	}
	return "Usage: " + strings.Join(forms, " or ")
}

// exampleBlock returns the command's examples, or "" for a single one without flags, which only repeats the usage.
func (p page) exampleBlock() string {
	if text := strings.TrimSpace(p.examples); !strings.Contains(text, "\n") && !strings.Contains(text, " -") {
		return ""
	}
	return code(p.examples)
}

// firstUses maps each paragraph to the first command whose description has it.
type firstUses map[string]page

// openingWords is the number of words that are quoted of a repeated paragraph.
const openingWords = 6

// description renders a command's description, and records its paragraphs. A paragraph that an earlier
// command has too becomes a link to that command, unless it is hardly longer than the link.
func (said firstUses) description(p page) string {
	var parts []string
	for text := range strings.SplitSeq(p.description, "\n\n") {
		words := strings.Fields(text)
		first, repeated := said[text]
		switch {
		case !repeated:
			said[text] = p
		case len(words) > 3*openingWords:
			parts = append(parts, "As in "+first.markdownLink()+": "+plain(strings.Join(words[:openingWords], " "))+" …")
			continue
		}
		parts = append(parts, paragraphs(text+"\n"))
	}
	return document(parts)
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
