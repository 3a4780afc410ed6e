#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "runtime/reactor_local.h"

namespace coterie::sql {

/// The nodes that persistent maps have allocated or stepped over. Tests bound the cost of a
/// statement by making one the reactor's (runtime::reactor_local).
struct PersistentMapSteps {
  std::uint64_t count = 0;

  static void Add() {
    if (PersistentMapSteps* const steps = runtime::reactor_local<PersistentMapSteps>)
      ++steps->count;
  }
};

/// An ordered map whose copies share their nodes: an AVL tree with path copying. A copy takes
/// constant time, and a change logarithmic time. Different threads may use different copies.
/// immer's persistent maps are hash tries, which have neither an order nor ranges.
template <class Key, class Value>
class PersistentMap {
  struct Node;
  using NodePtr = std::shared_ptr<Node>;

 public:
  using value_type = std::pair<Key, Value>;

  /// Keeps the map as it was when the iterator was created, so a loop may change the map.
  class Iterator {
   public:
    using value_type = PersistentMap::value_type;
    using difference_type = std::ptrdiff_t;
    using iterator_category = std::forward_iterator_tag;
    using pointer = const value_type*;
    using reference = const value_type&;

    Iterator() = default;
    Iterator(NodePtr root, const Node* node) : root_(std::move(root)), node_(node) {}

    reference operator*() const { return node_->item; }
    pointer operator->() const { return &node_->item; }
    Iterator& operator++() {
      PersistentMapSteps::Add();
      node_ = node_->right != nullptr ? Leftmost(node_->right.get())
                                      : Above(root_.get(), node_->item.first);
      return *this;
    }
    Iterator operator++(int) {
      Iterator old = *this;
      ++*this;
      return old;
    }
    bool operator==(const Iterator& other) const { return node_ == other.node_; }

   private:
    NodePtr root_;
    const Node* node_ = nullptr;
  };

  std::size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  Iterator begin() const { return {root_, Leftmost(root_.get())}; }
  Iterator end() const { return {}; }
  Iterator find(const Key& key) const { return {root_, Exactly(key)}; }
  Iterator lower_bound(const Key& key) const { return {root_, AtLeast(key)}; }
  bool contains(const Key& key) const { return Exactly(key) != nullptr; }
  /// Requires: it has the key.
  const Value& at(const Key& key) const {
    const Value* const value = Get(key);
    COT_ASSERT(value != nullptr);
    return *value;
  }
  /// Null: it lacks the key. Unlike an iterator, the result is valid only until the next change.
  template <class Wanted>
  const Value* Get(const Wanted& key) const {
    const Node* const node = Exactly(key);
    return node == nullptr ? nullptr : &node->item.second;
  }
  /// The least key that is not below `key`, valid as above; null: there is none.
  const Key* Ceiling(const Key& key) const {
    const Node* const node = AtLeast(key);
    return node == nullptr ? nullptr : &node->item.first;
  }

  void Set(Key key, Value value = {}) {
    if (Insert(root_, {std::move(key), std::move(value)})) ++size_;
  }
  void Erase(const Key& key) {
    if (!contains(key)) return;
    Remove(root_, key);
    --size_;
  }

  /// The keys, in order, that only one of the maps has or whose values are not `same`. It skips
  /// shared subtrees, so its time depends on the changes since one was copied from the other.
  template <class Same = std::equal_to<>>
  std::vector<Key> DifferingKeys(const PersistentMap& other, Same same = {}) const {
    std::vector<Key> out;
    Walk a(root_.get());
    Walk b(other.root_.get());
    while (!a.done() || !b.done()) {
      if (a.subtree() != nullptr && a.subtree() == b.subtree()) {
        a.Skip();
        b.Skip();
      } else if (a.subtree() != nullptr || b.subtree() != nullptr) {
        (HeightOf(a.subtree()) >= HeightOf(b.subtree()) ? a : b).Descend();
      } else if (b.done() || (!a.done() && a.item().first < b.item().first)) {
        out.push_back(a.Take().first);
      } else if (a.done() || b.item().first < a.item().first) {
        out.push_back(b.Take().first);
      } else {
        const value_type& own = a.Take();
        if (!same(own.second, b.Take().second)) out.push_back(own.first);
      }
    }
    return out;
  }

 private:
  struct Node {
    value_type item;
    NodePtr left;
    NodePtr right;
    int height = 1;
  };

  /// An in-order traversal whose next part is a whole subtree or, if that is null, one item.
  class Walk {
   public:
    explicit Walk(const Node* root) : subtree_(root) {}

    bool done() const { return subtree_ == nullptr && parents_.empty(); }
    const Node* subtree() const { return subtree_; }
    const value_type& item() const { return parents_.back()->item; }
    void Skip() { subtree_ = nullptr; }
    void Descend() {
      PersistentMapSteps::Add();
      parents_.push_back(subtree_);
      subtree_ = subtree_->left.get();
    }
    const value_type& Take() {
      const Node* const node = parents_.back();
      parents_.pop_back();
      subtree_ = node->right.get();
      return node->item;
    }

   private:
    const Node* subtree_;
    std::vector<const Node*> parents_;
  };

  static int HeightOf(const Node* node) { return node == nullptr ? 0 : node->height; }
  static int Lean(const Node& node) {
    return HeightOf(node.left.get()) - HeightOf(node.right.get());
  }
  static void Measure(Node& node) {
    node.height = 1 + std::max(HeightOf(node.left.get()), HeightOf(node.right.get()));
  }

  static const Node* Leftmost(const Node* node) {
    while (node != nullptr && node->left != nullptr) node = node->left.get();
    return node;
  }
  static const Node* Above(const Node* node, const Key& key) {
    const Node* found = nullptr;
    while (node != nullptr) {
      if (key < node->item.first) found = node;
      node = found == node ? node->left.get() : node->right.get();
    }
    return found;
  }
  template <class Wanted>
  const Node* AtLeast(const Wanted& key) const {
    const Node* found = nullptr;
    for (const Node* node = root_.get(); node != nullptr;) {
      if (!(node->item.first < key)) found = node;
      node = found == node ? node->left.get() : node->right.get();
    }
    return found;
  }
  template <class Wanted>
  const Node* Exactly(const Wanted& key) const {
    const Node* const node = AtLeast(key);
    return node == nullptr || key < node->item.first ? nullptr : node;
  }

  /// Copies the node unless this map alone refers to it. Requires: the same was done to its parent.
  static Node& Unshare(NodePtr& node) {
    // use_count is a relaxed load. Releasing the temporary orders our writes after the reads of a
    // thread that has just dropped its reference.
    const bool shared = NodePtr(node).use_count() > 2;
    if (shared) {
      PersistentMapSteps::Add();
      node = std::make_shared<Node>(*node);
    }
    return *node;
  }

  /// The child on the side `up` becomes the root of the subtree.
  static void Rotate(NodePtr& root, NodePtr Node::* up, NodePtr Node::* down) {
    Node& old = Unshare(root);
    NodePtr child = std::move(old.*up);
    Node& raised = Unshare(child);
    old.*up = std::move(raised.*down);
    Measure(old);
    raised.*down = std::move(root);
    Measure(raised);
    root = std::move(child);
  }

  static void Rebalance(NodePtr& root) {
    Measure(*root);
    if (Lean(*root) > 1) {
      if (Lean(*root->left) < 0) Rotate(root->left, &Node::right, &Node::left);
      Rotate(root, &Node::left, &Node::right);
    } else if (Lean(*root) < -1) {
      if (Lean(*root->right) > 0) Rotate(root->right, &Node::left, &Node::right);
      Rotate(root, &Node::right, &Node::left);
    }
  }

  /// Whether the key is new.
  static bool Insert(NodePtr& root, value_type&& item) {
    if (root == nullptr) {
      PersistentMapSteps::Add();
      root = std::make_shared<Node>(Node{.item = std::move(item)});
      return true;
    }
    Node& node = Unshare(root);
    const bool before = item.first < node.item.first;
    if (!before && !(node.item.first < item.first)) {
      node.item = std::move(item);
      return false;
    }
    const bool added = Insert(before ? node.left : node.right, std::move(item));
    Rebalance(root);
    return added;
  }

  /// Requires: the subtree has the key.
  static void Remove(NodePtr& root, const Key& key) {
    Node& node = Unshare(root);
    if (key < node.item.first) {
      Remove(node.left, key);
    } else if (node.item.first < key) {
      Remove(node.right, key);
    } else if (node.left == nullptr || node.right == nullptr) {
      NodePtr child = std::move(node.left == nullptr ? node.right : node.left);
      root = std::move(child);
      return;
    } else {
      node.item = Leftmost(node.right.get())->item;
      Remove(node.right, node.item.first);
    }
    Rebalance(root);
  }

  NodePtr root_;
  std::size_t size_ = 0;
};

}  // namespace coterie::sql
