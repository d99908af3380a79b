// Command bench makes the measurements in bench/results. README.md has the methods.
//
//	go run ./bench [FLAG...] PART[:SUBJECT,...]...
package main

import "convoy/cmd/benchmarks"

func main() { benchmarks.Main() }
