class Guest < ActiveRecord::Base
  has_many :bookings
  validates :email, uniqueness: true
  validates :nickname, uniqueness: { case_sensitive: false, allow_nil: true }
end
