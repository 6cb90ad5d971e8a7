#include "dgorl/solver/covariance.hpp"

#include <algorithm>
#include <stdexcept>
#include <string>

namespace dgorl {
namespace {

// Fills `at` as described in Selection, and returns the number of columns.
int place_blocks(const Layout& layout, const std::vector<int>& select, std::vector<int>& at) {
  for (int pose : select)
    if (!layout.fixed(pose)) at[layout.block(pose)] = 0;
  int variables = 0;
  for (int b = 0; b < layout.blocks(); ++b) {
    const Panel& p = layout.panel(b);
    if (at[b] < 0 && p.slot != kNoSlot) continue;
    at[b] = variables;
    variables += p.size;
    if (p.next > 0) at[b + 1] = 0;
  }
  return variables;
}

}  // namespace

Selection::Selection(const Layout& layout, const BlockCholesky& cholesky, const std::vector<int>& select)
    : layout_(layout),
      at_(layout.blocks(), -1),
      values_(static_cast<int>(3 * select.size()), place_blocks(layout, select, at_)) {
  // Fixed poses have no variance, so their columns of E stay zero.
  for (std::size_t k = 0; k < select.size(); ++k)
    if (const int pose = select[k]; !layout.fixed(pose))
      values_.matrix()
          .block<3, 3>(static_cast<Eigen::Index>(3 * k), at_[layout.block(pose)] + layout.column(pose))
          .setIdentity();
  for (int b = 0; b < layout.blocks(); ++b)
    if (at_[b] >= 0) cholesky.forward_block(values_, b, at_[b], at_.back());
}

Matrix Selection::covariance() const { return square(values_, static_cast<int>(values_.matrix().cols())); }

Matrix Selection::sensitivity(const RightHandSides& whitened) const {
  RightHandSides out(values_.count(), whitened.count());
  for (int b = 0; b < layout_.blocks(); ++b)
    if (at_[b] >= 0)
      out.subtract_inner(values_, at_[b], whitened, layout_.panel(b).start, layout_.panel(b).size);
  return out.matrix();
}

void throw_undetermined(int pose) {
  throw Undetermined("the graph leaves pose " + std::to_string(pose) +
                     " undetermined: fix a pose of its component or add factors");
}

std::vector<int> checked_selection(const Layout& layout, const Indices& select, const char* name) {
  std::vector<int> out;
  for (Eigen::Index k = 0; k < select.size(); ++k) {
    if (select[k] < 0 || select[k] >= layout.poses())
      throw std::invalid_argument(std::string(name) + ": must be a pose index below " +
                                  std::to_string(layout.poses()) + " (row " + std::to_string(k) + ")");
    out.push_back(static_cast<int>(select[k]));
  }
  return out;
}

Matrix joint_covariance(const Layout& layout, const NormalEquations& normal, BlockCholesky& cholesky,
                        const std::vector<int>& select) {
  const int failed = cholesky.factorize(normal.hessian, 0.0);
  if (failed >= 0) throw_undetermined(failed);
  return Selection(layout, cholesky, select).covariance();
}

Vector combination_variances(const Graph& graph, const Pose* poses, RightHandSides combinations) {
  NormalEquations normal(graph.layout());
  graph.linearize(poses, Weighting::kIrls, normal);
  BlockCholesky cholesky(graph.layout());
  if (const int failed = cholesky.factorize(normal.hessian, 0.0); failed >= 0) throw_undetermined(failed);
  cholesky.forward(combinations);
  Vector out = Vector::Zero(combinations.count());
  for (const auto& column : combinations.matrix().colwise()) out += column.cwiseAbs2();
  return out;
}

// Computes the blocks of S = H^-1 within the sparsity pattern of H, backward from the newest slot. Let H = L
// L', let D be the diagonal block of L at slot b, and let C be the block below it. The rows r of C belong to
// the next slot and the border. With G = C D^-1:
//   S(r, b) = -S(r, r) G
//   S(b, b) = (D D')^-1 + G' S(r, r) G.
Matrix pair_covariances(const Layout& layout, const NormalEquations& normal, BlockCholesky& cholesky,
                        const std::vector<int>& first, const std::vector<int>& second) {
  const int failed = cholesky.factorize(normal.hessian, 0.0);
  if (failed >= 0) throw_undetermined(failed);
  // List the requested 3x3 blocks by the slot b of their column pose, each with its position in the result.
  // The row pose is in slot b, slot b + 1 or the border.
  struct Entry {
    int row, column, row_pose, column_pose;
  };
  std::vector<std::vector<Entry>> requested(static_cast<std::size_t>(layout.blocks()));
  int oldest = layout.blocks();
  for (std::size_t k = 0; k < first.size(); ++k) {
    if (!layout.adjacent(first[k], second[k]))
      throw std::invalid_argument("second: must be in the same slot as first or in an adjacent slot (row " +
                                  std::to_string(k) + ")");
    const int pose[2] = {first[k], second[k]};
    for (int r = 0; r < 2; ++r)
      for (int c = 0; c < 2; ++c) {
        if (layout.fixed(pose[r]) || layout.fixed(pose[c]) || !layout.linked(pose[r], pose[c]) ||
            layout.block(pose[r]) < layout.block(pose[c]))
          continue;  // This block is zero, or is filled in by symmetry.
        const int block = layout.block(pose[c]);
        requested[static_cast<std::size_t>(block)].push_back(
            {static_cast<int>(6 * k) + 3 * r, 3 * c, pose[r], pose[c]});
        oldest = std::min(oldest, block);
      }
  }
  Matrix out = Matrix::Zero(static_cast<Eigen::Index>(6 * first.size()), 6), next, here, coupled;
  for (int b = layout.blocks() - 1; b >= oldest; --b) {
    const Panel& p = layout.panel(b);
    const int below = p.rows - p.size;
    RightHandSides gain(p.size, p.rows), after(below, below), product(p.size, below);
    gain.matrix().setIdentity();
    cholesky.forward_block(gain, b, 0, p.size + p.next);    // gives D^-T followed by -G'
    after.matrix() = next.bottomRightCorner(below, below);  // only the border at the end of a chain
    product.subtract_inner(gain, p.size, after, 0, below);  // G' S(r, r)
    coupled = -product.matrix().transpose();
    here = square(gain, p.size) - inner(product, 0, gain, p.size, below);
    here.triangularView<Eigen::StrictlyUpper>() = here.transpose();
    for (const Entry& e : requested[static_cast<std::size_t>(b)]) {
      const int of = layout.block(e.row_pose);
      const Matrix& from = of == b ? here : coupled;
      const int skip = of > b && layout.panel(of).slot == kNoSlot ? p.next : 0;
      const Matrix3 block = from.block<3, 3>(skip + layout.column(e.row_pose), layout.column(e.column_pose));
      const int pair = e.row / 6 * 6, row = e.row - pair;
      out.block<3, 3>(pair + row, e.column) = block;
      if (row != e.column) out.block<3, 3>(pair + e.column, row) = block.transpose();
    }
    // Keep the covariance of this slot and the border, which the preceding slot needs.
    const int border = p.rows - p.size - p.next;
    if (border > 0) {
      Matrix both(p.size + border, p.size + border);
      both << here, coupled.bottomRows(border).transpose(), coupled.bottomRows(border),
          next.bottomRightCorner(border, border);
      next.swap(both);
    } else {
      next.swap(here);
    }
  }
  return out;
}

}  // namespace dgorl
