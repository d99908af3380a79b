//go:build generator

package main

// lineCycles is about how many cycles memory takes to deliver a cache line to one core.
const lineCycles = 15

// A lineFetcher is the registers that advance a strips.LineFetch: its address, and its field at.
// The zero value emits nothing.
type lineFetcher struct {
	*asm
	fetch, next ptr
}

func fetchField(name string) int { return offsetOf("lineFetch." + name) }

// beginLineFetch loads the LineFetch that an argument points to. Only amd64 advances one, and only in loops
// that have two registers to spare.
func (a *asm) beginLineFetch(field int) lineFetcher {
	if a.arm() || len(a.freePointers) < 2 {
		return lineFetcher{}
	}
	f := lineFetcher{a, a.argument(field), a.pointer()}
	a.loadPointer(f.next, f.fetch, fetchField("at"))
	return f
}

// advance prefetches as much as memory delivers in some cycles. At the end of a run it starts the next.
func (f lineFetcher) advance(cycles int) {
	if f.asm == nil {
		return
	}
	bytes, running, done := cycles*cacheLine/lineCycles, f.label(), f.label()
	end, waiting := at(f.fetch, fetchField("end")), at(f.fetch, fetchField("waiting"))
	f.line("CMPQ %s, %v", f.next, end)
	f.line("JCS %s", running)
	f.line("CMPQ %v, $0", waiting)
	f.line("JEQ %s", done)
	f.line("SUBQ $%d, %v", sizeOf("lineRun"), waiting)
	ofRun := func(field string) {
		f.line("MOVQ %v, %s", waiting, f.next)
		f.line("MOVQ %v, %s", mem{f.fetch, f.next, 1, fetchField("runs") + offsetOf(field)}, f.next)
	}
	ofRun("lineRun.end")
	f.line("MOVQ %s, %v", f.next, end)
	ofRun("lineRun.at")
	f.place(running)
	for offset := 0; offset < bytes; offset += cacheLine {
		f.prefetchSecond(at(f.next, offset))
	}
	f.addConst(f.next, bytes)
	f.place(done)
}

// finish stores the progress, and frees the registers.
func (f lineFetcher) finish() {
	if f.asm != nil {
		f.line("MOVQ %s, %v", f.next, at(f.fetch, fetchField("at")))
		f.free(f.fetch, f.next)
	}
}
