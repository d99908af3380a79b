package manual

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	fenced      = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	inlineCode  = regexp.MustCompile("`[^`\n]*`")
	link        = regexp.MustCompile(`\]\(([^):\s]+)\)`) // relative: without a scheme
	heading     = regexp.MustCompile(`(?m)^#+ +(.*)$`)
	notInAnchor = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// anchors returns the names that GitHub gives a page's headings.
func anchors(text string) (all []string) {
	seen := map[string]int{}
	for _, m := range heading.FindAllStringSubmatch(fenced.ReplaceAllString(text, ""), -1) {
		name := strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")
		if seen[name]++; seen[name] > 1 {
			name = fmt.Sprintf("%s-%d", name, seen[name]-1)
		}
		all = append(all, name)
	}
	return all
}

// target is where a link leads: a path from the top, and an anchor or none.
type target struct{ file, anchor string }

func targets(page, text string) (all []target) {
	text = inlineCode.ReplaceAllString(fenced.ReplaceAllString(text, ""), "")
	for _, m := range link.FindAllStringSubmatch(text, -1) {
		file, anchor, _ := strings.Cut(m[1], "#")
		if file == "" {
			file = path.Base(page)
		}
		all = append(all, target{path.Join(path.Dir(page), file), anchor})
	}
	return all
}

func TestTargetsAndAnchors(t *testing.T) {
	const text = "# A `job`'s end, 2\n```\n# comment [a](no.md)\n```\n## B\n## B\n[a](../b.md#c) ![b](#b) [c](https://x) `[d](no.md)`"
	if got, want := anchors(text), []string{"a-jobs-end-2", "b", "b-1"}; !slices.Equal(got, want) {
		t.Errorf("anchors %q, want %q", got, want)
	}
	if got, want := targets("docs/a.md", text), []target{{"b.md", "c"}, {"docs/a.md", "b"}}; !slices.Equal(got, want) {
		t.Errorf("targets %q, want %q", got, want)
	}
}

// TestLinksResolve follows the relative links of all Markdown, and wants each file of docs linked.
func TestLinksResolve(t *testing.T) {
	pages, linked := files(t, ".md"), map[string]bool{}
	anchorsOf := map[string][]string{}
	for page, text := range pages {
		anchorsOf[page] = anchors(text)
	}
	for page, text := range pages {
		for _, to := range targets(page, text) {
			linked[to.file] = true
			if _, err := fs.Stat(top, to.file); err != nil {
				t.Errorf("%s links to %s, which does not exist", page, to.file)
			} else if to.anchor != "" && !slices.Contains(anchorsOf[to.file], to.anchor) {
				t.Errorf("%s links to #%s, which %s does not have", page, to.anchor, to.file)
			}
		}
	}
	err := fs.WalkDir(top, "docs", func(file string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && !linked[file] && !strings.HasPrefix(d.Name(), ".") {
			t.Errorf("no page links to %s", file)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

func TestIndexNamesEveryPage(t *testing.T) {
	const index = "docs/README.md"
	pages := documents(t)
	named := targets(index, pages[index])
	for page := range pages {
		if page != index && page != "README.md" && !slices.Contains(named, target{file: page}) {
			t.Errorf("%s does not name %s", index, page)
		}
	}
}
