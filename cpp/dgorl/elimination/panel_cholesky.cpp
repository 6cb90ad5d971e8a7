#include "dgorl/elimination/panel_cholesky.hpp"

#include <algorithm>
#include <cmath>

#include "dgorl/elimination/tiles.hpp"

namespace dgorl {
namespace {

constexpr int kPanelStrip = 48;  // number of columns that stay in cache while the later columns are updated

class PanelCholesky {
 public:
  PanelCholesky(const Layout& layout, int block, double* values)
      : layout_(layout),
        panel_(layout.panel(block)),
        next_(panel_.next > 0 ? &layout.panel(block + 1) : nullptr),
        values_(values + panel_.offset) {}

  int run(const double* diagonal, double damping) {
    const int next = panel_.rows + 1;
    // Apply the damping: H + lambda diag(H).
    if (damping > 0.0)
      for (int k = 0; k < panel_.size; ++k) values_[k * next] += damping * diagonal[k];
    // Compute D = L L' and G = C L^-T, one pose (three columns) at a time.
    for (int from = 0; from < panel_.size; from += kPanelStrip) {
      const int to = std::min(from + kPanelStrip, panel_.size);
      for (int j = from; j < to; j += 3) {
        double* column = values_ + j * panel_.rows;
        if (j > from) subtract(column + j, panel_.rows, j, 3, j, from, j);
        Corner corner;
        const int failed = factorize_corner(column + j, diagonal + j, corner);
        if (failed >= 0) return j + failed;
        subtract(column + j + 3, panel_.rows, j + 3, end(j) - j - 3, j, from, j, &corner);
      }
      for (int j = to; j < panel_.size; j += 3)
        subtract(values_ + j * next, panel_.rows, j, end(j) - j, j, from, to);
    }
    return -1;
  }

  // Subtracts G G' from the next slot's diagonal block, from its coupling to the border, and from the border.
  void update_next(double* values) {
    const int size = panel_.size, border_row = size + panel_.next, border = panel_.rows - border_row;
    for (int j = 0; j < panel_.next; j += 3) {
      double* column = values + next_->offset + j * next_->rows;
      subtract(column + j, next_->rows, size + j, panel_.next - j, size + j, 0, size);
      if (border > 0)
        subtract(column + next_->size + next_->next, next_->rows, border_row, border, size + j, 0, size);
    }
    for (int j = 0; j < border; j += 3) {
      const Panel& last = layout_.border();
      subtract(values + last.offset + j * (last.rows + 1), last.rows, border_row + j, border - j,
               border_row + j, 0, size);
    }
  }

 private:
  // Returns the row from which a pose's columns are zero.
  int end(int column) const { return layout_.has_border() ? panel_.rows : panel_.end[column / 3]; }

  // Subtracts a product from the three columns at `out`: the panel's rows starting at `row`, times the
  // transpose of the three rows at `other`. Only the panel's columns [from, to) are used.
  void subtract(double* out, int stride, int row, int rows, int other, int from, int to,
                const Corner* corner = nullptr) const {
    const int* first = panel_.first.data();
    columns_of<3>(out, stride, {values_ + row, panel_.rows, rows, first + row / 3},
                  {values_ + other, panel_.rows, 1}, std::max(from, first[other / 3]), to, corner);
  }

  // Factorizes the 3x3 diagonal block of one pose. Returns -1 on success, or the row whose pivot vanished.
  int factorize_corner(double* block, const double* diagonal, Corner& corner) const {
    const int stride = panel_.rows;
    for (int k = 0; k < 3; ++k) {
      double* column = block + k * stride;
      if (!(column[k] > kSingular * diagonal[k])) return k;
      column[k] = std::sqrt(column[k]);
      corner.inverse[k] = 1.0 / column[k];
      for (int r = k + 1; r < 3; ++r) column[r] *= corner.inverse[k];
      for (int c = k + 1; c < 3; ++c)
        for (int r = c; r < 3; ++r) block[c * stride + r] -= column[c] * column[r];
    }
    corner.below10 = block[1];
    corner.below20 = block[2];
    corner.below21 = block[stride + 2];
    return -1;
  }

  const Layout& layout_;
  const Panel& panel_;
  const Panel* next_;
  double* values_;
};

}  // namespace

DGORL_CLONES
int factorize_panel(const Layout& layout, int block, const double* diagonal, double damping, double* values) {
  PanelCholesky panel(layout, block, values);
  const int failed = panel.run(diagonal, damping);
  if (failed < 0) panel.update_next(values);
  return failed;
}

}  // namespace dgorl
