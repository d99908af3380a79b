package nn

// A pieceWork is a forward pass over examples that do not depend on each other.
type pieceWork struct {
	examples, pieces int
	compute          func(team *Pass, low, high int)
}

func (w *pieceWork) item(team *Pass, i int) {
	w.compute(team, i*w.examples/w.pieces, (i+1)*w.examples/w.pieces)
}

// piecesOf returns how many teams compute a forward pass over n examples, and how many of those each
// takes at a time.
func (p *Pass) piecesOf(n int) (teams, size int) {
	most, size := p.net.forwardTeams(p.pool.Threads(), p.piece)
	if p.pool.Threads() == 1 {
		return 1, size
	}
	if most = min(most, n/((size+1)/2)); most <= 1 || p.limited {
		return 1, p.piece
	}
	for teams = most; 2*teams > most; teams-- { // equal teams finish together
		if p.pool.Threads()%teams == 0 {
			return teams, size
		}
	}
	return most, size
}

// inPieces calls compute for pieces of n examples, several at a time. They use links [first, end), which
// p has packed.
func (p *Pass) inPieces(n, first, end int, compute func(team *Pass, low, high int)) {
	teams, size := p.piecesOf(n)
	rounds := (n + teams*size - 1) / (teams * size)
	p.pieces = pieceWork{n, min(n, rounds*teams), compute}
	defer func() { p.pieces.compute = nil }()
	p.inTeams(teams, p.pieces.pieces, first, end, &p.pieces)
}
