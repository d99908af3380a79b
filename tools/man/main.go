// Command man generates the reference of programs, as Markdown or as man pages:
//
//	man markdown FOLDER PROGRAM...
//	man roff VERSION FOLDER PROGRAM...
//
// The first form writes commands.md and job-keys.md. They are committed in docs/reference, so
// they must not depend on the machine or the version. The second form writes a page into man1
// for each command, and one into man5 for each help topic.
//
// Like help2man, it parses the output of --help, so the programs need no code for it. It imports
// only the standard library, because a test of the main module runs it.
package main

import (
	"fmt"
	"os"
	"path/filepath"
)

func main() {
	var err error
	switch args := os.Args[1:]; {
	case len(args) > 2 && args[0] == "markdown":
		err = generate(args[1], args[2:], markdownFiles)
	case len(args) > 3 && args[0] == "roff":
		err = generate(args[2], args[3:], func(pages []page) map[string]string { return roffFiles(pages, args[1]) })
	default:
		fmt.Fprintln(os.Stderr, "usage: man {markdown | roff VERSION} FOLDER PROGRAM...")
		os.Exit(2)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "man:", err)
		os.Exit(1)
	}
}

// generate reads the help of the programs. It writes the texts that render returns, by path, into dir.
func generate(dir string, programs []string, render func([]page) map[string]string) error {
	var all []page
	for _, program := range programs {
		pages, err := readPages(program)
		if err != nil {
			return err
		}
		all = append(all, pages...)
	}
	for name, text := range render(all) {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}
