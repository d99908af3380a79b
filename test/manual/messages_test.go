package manual

import (
	"go/scanner"
	"go/token"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// notProduct matches the sources whose strings no user sees.
var notProduct = regexp.MustCompile(`_test\.go$|\.pb\.go$|^(bench|tools|test|internal/test|lab)/`)

// literals returns the strings in the product's source.
func literals(t *testing.T) (all []string) {
	for name, text := range files(t, ".go") {
		if notProduct.MatchString(name) {
			continue
		}
		var s scanner.Scanner
		s.Init(token.NewFileSet().AddFile(name, -1, len(text)), []byte(text), nil, 0)
		for _, kind, quoted := s.Scan(); kind != token.EOF; _, kind, quoted = s.Scan() {
			if literal, err := strconv.Unquote(quoted); kind == token.STRING && err == nil {
				all = append(all, literal)
			}
		}
	}
	return all
}

// TestMessagesExist wants each heading in backquotes of the troubleshooting page within one
// string of the source. A … stands for what varies.
func TestMessagesExist(t *testing.T) {
	const page = "docs/troubleshooting.md"
	source, found := literals(t), 0
	for _, h := range heading.FindAllStringSubmatch(documents(t)[page], -1) {
		for _, quoted := range inlineCode.FindAllString(h[1], -1) {
			found++
			pattern := regexp.MustCompile(strings.ReplaceAll(regexp.QuoteMeta(strings.Trim(quoted, "`")), "…", ".+"))
			if !slices.ContainsFunc(source, pattern.MatchString) {
				t.Errorf("%s quotes %s, which is not in the source", page, quoted)
			}
		}
	}
	if found < 15 {
		t.Errorf("only %d messages were found", found)
	}
}
