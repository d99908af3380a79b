package main

import (
	"fmt"
	"regexp"
	"strings"
)

// markdownFile returns the name of a topic's file.
func (p page) markdownFile() string { return p.words[len(p.words)-1] + ".md" }

// commandsMarkdown returns one document with a section for each command.
func commandsMarkdown(commands []page, version string) string {
	parts := []string{"# Commands", fmt.Sprintf("Generated from `--help` of Convoy %s.", version)}
	for _, p := range commands {
		parts = append(parts, "## "+p.title(), code(p.usage), paragraphs(p.description))
		if p.aliases != "" {
			parts = append(parts, "Aliases: "+strings.TrimSpace(p.aliases))
		}
		var below, flags string
		for _, sub := range p.below {
			target := "#" + sub.name()
			if sub.topic {
				target = sub.markdownFile()
			}
			below += tableRow("["+sub.title()+"]("+target+")", plain(sub.summary))
		}
		for _, f := range p.flags {
			flags += tableRow("`"+f.name+"`", plain(f.meaning))
		}
		parts = append(parts, table("command", below), table("flag", flags), code(p.examples))
	}
	return document(parts)
}

// topicMarkdown turns a topic's outline into lists. A line names an item if the next one is
// indented further; each level has four spaces, from two.
func topicMarkdown(p page, version string) string {
	text := fmt.Sprintf("# %s\n\nGenerated from `%s help %s` of Convoy %s.\n\n", p.summary, p.words[0], strings.Join(p.words[1:], " "), version)
	lines := strings.Split(strings.TrimRight(p.description, "\n")+"\n", "\n")
	depth := func(line string) int { return (len(line) - len(strings.TrimLeft(line, " ")) + 2) / 4 }
	for i, line := range lines[:len(lines)-1] {
		level, words := depth(line), strings.TrimSpace(line)
		switch named := depth(lines[i+1]) > level; {
		case level == 0 && named:
			text += "## " + plain(strings.TrimSuffix(words, ":")) + "\n\n"
		case level == 0:
			text += plain(words) + "\n"
		case named:
			text += strings.Repeat("  ", level-1) + "- `" + words + "`  \n"
		default:
			text += strings.Repeat("  ", level-1) + plain(words) + "  \n" // two spaces end a line
		}
	}
	return text
}

func document(parts []string) (text string) {
	for _, part := range parts {
		if part = strings.Trim(part, "\n"); part != "" {
			text += part + "\n\n"
		}
	}
	return strings.TrimSuffix(text, "\n")
}

func table(first, rows string) string {
	if rows == "" {
		return ""
	}
	return tableRow(first, "meaning") + "|---|---|\n" + rows
}

func tableRow(name, meaning string) string {
	cell := strings.NewReplacer("|", `\|`)
	return "| " + cell.Replace(name) + " | " + cell.Replace(meaning) + " |\n"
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

var markup = regexp.MustCompile("`[^`]*`|[\\\\*<>~\\[]")

// plain escapes what Markdown would read as markup, except in code.
func plain(text string) string {
	return markup.ReplaceAllStringFunc(text, func(s string) string {
		if strings.HasPrefix(s, "`") {
			return s
		}
		return `\` + s
	})
}
