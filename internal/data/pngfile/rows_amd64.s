//go:build !purego

#include "go_asm.h"
#include "textflag.h"

// NEXT stores eight bytes, and advances by one pixel. The next pixel overwrites the excess.
#define NEXT(x, loop) \
	VMOVQ x, (DI)(AX*1); \
	ADDQ  DX, AX;        \
	CMPQ  AX, CX;        \
	JLT   loop

// func unfilterAVX2(filter byte, row, filtered, above *byte, n, step int)
TEXT ·unfilterAVX2(SB), NOSPLIT, $0-48
	MOVBLZX filter+0(FP), R8
	MOVQ    row+8(FP), DI
	MOVQ    filtered+16(FP), SI
	MOVQ    above+24(FP), BX
	MOVQ    n+32(FP), CX
	MOVQ    step+40(FP), DX
	XORQ    AX, AX
	VPXOR   X0, X0, X0          // left
	VPXOR   X2, X2, X2          // corner
	CMPL    R8, $const_filterUp
	JLT     sub
	JEQ     up
	CMPL    R8, $const_filterAverage
	JEQ     average
	PCALIGN $32

	// Each byte has a lane of 16 bits. Sums of bytes leave the high halves at 0.
paeth:
	VPMOVZXBW (BX)(AX*1), X1
	VPMOVZXBW (SI)(AX*1), X3
	VPSUBW    X2, X1, X4
	VPSUBW    X2, X4, X6
	VPSUBW    X2, X0, X5
	VPADDW    X0, X6, X6
	VPABSW    X4, X4         // toLeft
	VPABSW    X5, X5         // toUp
	VPABSW    X6, X6         // toCorner
	VPCMPGTW  X6, X5, X7     // corner wins over up
	VPMINSW   X6, X5, X5
	VPCMPGTW  X5, X4, X4     // left loses
	VPSUBB    X1, X2, X2
	VPSUBB    X0, X1, X8
	VPADDB    X3, X0, X0
	VPAND     X7, X2, X2
	VPADDB    X8, X2, X2     // from left to the better of up and corner
	VPAND     X4, X2, X2
	VPADDB    X2, X0, X0
	VMOVDQA   X1, X2
	VPACKUSWB X0, X0, X3
	NEXT(X3, paeth)
	RET
	PCALIGN   $32

average:
	VPMOVZXBW (BX)(AX*1), X1
	VPMOVZXBW (SI)(AX*1), X3
	VPADDW    X1, X0, X0
	VPSRLW    $1, X0, X0
	VPADDB    X3, X0, X0
	VPACKUSWB X0, X0, X3
	NEXT(X3, average)
	RET
	PCALIGN   $32

sub:
	VPADDB  (SI)(AX*1), X0, X0
	NEXT(X0, sub)
	RET
	PCALIGN $32

up:
	VMOVDQU (SI)(AX*1), X0
	VPADDB  (BX)(AX*1), X0, X0
	VMOVDQU X0, (DI)(AX*1)
	ADDQ    $16, AX
	CMPQ    AX, CX
	JLT     up
	RET

// func gatherAVX2(dst, src *byte, n, step int, shuffles *[maxPixelBytes][16]byte)
TEXT ·gatherAVX2(SB), NOSPLIT, $0-40
	MOVQ dst+0(FP), DI
	MOVQ src+8(FP), SI
	MOVQ n+16(FP), CX
	MOVQ step+24(FP), DX
	MOVQ shuffles+32(FP), BX
	SHLQ $4, DX              // the bytes of 16 pixels

group:
	LEAQ  (SI)(DX*1), R8
	VPXOR Y0, Y0, Y0
	XORQ  AX, AX

vector:
	VMOVDQU        (SI)(AX*1), X1
	VINSERTI128    $1, (R8)(AX*1), Y1, Y1
	VBROADCASTI128 (BX)(AX*1), Y2
	VPSHUFB        Y2, Y1, Y1
	VPOR           Y1, Y0, Y0
	ADDQ           $16, AX
	CMPQ           AX, DX
	JLT            vector

	VMOVDQU Y0, (DI)
	LEAQ    (R8)(DX*1), SI
	ADDQ    $32, DI
	SUBQ    $32, CX
	JNE     group
	VZEROUPPER
	RET
