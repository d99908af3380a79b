//go:build !purego

#include "textflag.h"

#define LOAD16 \
	MOVOU (SI), X0;   \
	MOVOU 16(SI), X1; \
	MOVOU 32(SI), X2; \
	MOVOU 48(SI), X3; \
	ADDQ  $64, SI

// func orBlocks(v []float32) (all uint64, done int)
TEXT ·orBlocks(SB), NOSPLIT, $0-40
	MOVQ v_base+0(FP), SI
	MOVQ v_len+8(FP), CX
	PXOR X4, X4
	ANDQ $-16, CX
	MOVQ CX, done+32(FP)
	JZ   end

loop:
	LOAD16
	POR  X1, X0
	POR  X3, X2
	POR  X2, X0
	POR  X0, X4
	SUBQ $16, CX
	JNZ  loop

end:
	PSHUFD $0x4e, X4, X0
	POR    X0, X4
	MOVQ   X4, all+24(FP)
	RET

// func packBlocks(b []byte, v []float32) (done int)
TEXT ·packBlocks(SB), NOSPLIT, $0-56
	MOVQ b_base+0(FP), DI
	MOVQ v_base+24(FP), SI
	MOVQ v_len+32(FP), CX
	ANDQ $-16, CX
	MOVQ CX, done+48(FP)
	JZ   end

loop:
	// The shifts extend the sign, so the packing never saturates.
	LOAD16
	PSRAL    $16, X0
	PSRAL    $16, X1
	PSRAL    $16, X2
	PSRAL    $16, X3
	PACKSSLW X1, X0
	PACKSSLW X3, X2
	MOVOU    X0, (DI)
	MOVOU    X2, 16(DI)
	ADDQ     $32, DI
	SUBQ     $16, CX
	JNZ      loop

end:
	RET

#define UNPACK8(from, low, high) \
	MOVOU     from(SI), X0; \
	PXOR      X1, X1;       \
	PXOR      X2, X2;       \
	PUNPCKLWL X0, X1;       \
	PUNPCKHWL X0, X2;       \
	MOVOU     X1, low(DI);  \
	MOVOU     X2, high(DI)

// func unpackBlocks(v []float32, b []byte) (done int)
TEXT ·unpackBlocks(SB), NOSPLIT, $0-56
	MOVQ v_base+0(FP), DI
	MOVQ v_len+8(FP), CX
	MOVQ b_base+24(FP), SI
	ANDQ $-16, CX
	MOVQ CX, done+48(FP)
	JZ   end

loop:
	UNPACK8(0, 0, 16)
	UNPACK8(16, 32, 48)
	ADDQ $32, SI
	ADDQ $64, DI
	SUBQ $16, CX
	JNZ  loop

end:
	RET

// ROUND4 rounds four floats in memory. A NaN keeps its upper half, and becomes quiet.
#define ROUND4(at) \
	MOVOU  at(SI), X0; \
	MOVO   X0, X1;     \
	MOVO   X0, X2;     \
	CMPPS  X2, X2, $3; \
	PSRLL  $16, X1;    \
	PAND   X4, X1;     \
	PADDL  X5, X1;     \
	MOVO   X2, X3;     \
	PANDN  X1, X3;     \
	PADDL  X3, X0;     \
	PAND   X7, X2;     \
	POR    X2, X0;     \
	PAND   X6, X0;     \
	MOVOU  X0, at(SI)

#define SPLAT(value, to) \
	MOVL   value, AX; \
	MOVL   AX, to;    \
	PSHUFD $0, to, to

// func roundBlocks(v []float32) (done int)
TEXT ·roundBlocks(SB), NOSPLIT, $0-32
	MOVQ v_base+0(FP), SI
	MOVQ v_len+8(FP), CX
	SPLAT($1, X4)
	SPLAT($0x7fff, X5)
	SPLAT($0xffff0000, X6)
	SPLAT($0x00400000, X7)
	ANDQ $-16, CX
	MOVQ CX, done+24(FP)
	JZ   end

loop:
	ROUND4(0)
	ROUND4(16)
	ROUND4(32)
	ROUND4(48)
	ADDQ $64, SI
	SUBQ $16, CX
	JNZ  loop

end:
	RET

#define ADD4(at, to) \
	MOVOU at(DX), X4; \
	ADDPS X4, to;     \
	MOVOU to, at(DI)

// func sumBlocks(dst, a, b []float32) (done int)
TEXT ·sumBlocks(SB), NOSPLIT, $0-80
	MOVQ dst_base+0(FP), DI
	MOVQ dst_len+8(FP), CX
	MOVQ a_base+24(FP), SI
	MOVQ b_base+48(FP), DX
	ANDQ $-16, CX
	MOVQ CX, done+72(FP)
	JZ   end

loop:
	LOAD16
	ADD4(0, X0)
	ADD4(16, X1)
	ADD4(32, X2)
	ADD4(48, X3)
	ADDQ $64, DX
	ADDQ $64, DI
	SUBQ $16, CX
	JNZ  loop

end:
	RET
