// Cholesky factorization of a block-tridiagonal matrix with a border, with one block per occupied time slot.
//
// Slots are eliminated oldest first. Marginalizing the oldest slots is then the first part of the
// factorization, and the covariances of the newest poses need only its last part. A fill-reducing ordering
// would lose both properties, and the dense prior on the oldest poses limits what it could save.
#pragma once

#include "dgorl/elimination/buffer.hpp"
#include "dgorl/elimination/right_hand_sides.hpp"
#include "dgorl/graph/layout.hpp"

namespace dgorl {

using Vector = Eigen::VectorXd;
using Matrix = Eigen::MatrixXd;
using ConstBlock = Eigen::Map<const Matrix, 0, Eigen::OuterStride<>>;

// The number of doubles per 3x3 Hessian block. Each of its three columns is padded to four.
constexpr int kEntry = 12;

class BlockCholesky {
 public:
  explicit BlockCholesky(const Layout& layout)
      : layout_(layout), values_(layout.values()), diagonal_(layout.variables()) {}

  // Computes L L' = H + damping diag(H) for the blocks before `slot`, or for all blocks with kNoSlot. The
  // following blocks receive the Schur complement. `hessian` holds the layout's entries. Returns -1 on
  // success, or the index of a pose that is undetermined.
  int factorize(const Buffer& hessian, double damping, std::int64_t slot = kNoSlot);

  // Applies the forward substitution x <- L^-1 x for the blocks before the slot `end`, and updates the
  // others.
  void forward(RightHandSides& x, std::int64_t end = kNoSlot) const;
  // Applies the forward substitution for one block. Its variables start at column `at` of x and are followed
  // by those of the next block. The border's variables start at column `border`.
  void forward_block(RightHandSides& x, int block, int at, int border) const;
  // Solves x <- H^-1 x in place.
  void solve(Vector& x) const;

  ConstBlock diagonal(int block) const;
  // Returns the 3x3 block of two poses as factorize() left it. Its rows belong to the later pose.
  Eigen::Matrix3d rest(const BlockLocation& location) const;

 private:
  // Copies one panel of H into values_. Entries above the diagonal are never read and may be left unset.
  void spread(const Buffer& hessian, int block);

  const Layout& layout_;
  Buffer values_;
  Vector diagonal_;  // the undamped diagonal of H
};

}  // namespace dgorl
