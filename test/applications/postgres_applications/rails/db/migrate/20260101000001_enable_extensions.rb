class EnableExtensions < ActiveRecord::Migration[6.1]
  def change
    %w[btree_gist citext hstore ltree pg_trgm pgcrypto].each { |name| enable_extension name }
  end
end
